/** Finds the HAProxy to run, and what this host allows it. Functions reject with AgentError. */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createServer } from "node:net";
import { errnoOf, messageOf } from "../../../../base/errors.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import { podmanDisablesCgroups, podman as runPodman } from "../../../replicas/driver/host/programs.ts";
import { supportedVersion } from "../core/output.ts";
import { openFilesMax, type ProxyProgram } from "../core/unit.ts";
import { ProxyError } from "./errors.ts";

export async function findProgram(
  { image, driver }: { readonly image: string; readonly driver: "systemd" | "embedded" },
  commands: Pick<Commands, "find" | "run">,
  fetchImage: () => Promise<string>,
): Promise<ProxyProgram> {
  const [path, setpriv, podman] = ["haproxy", "setpriv", "podman"].map((name) => commands.find(name));
  const isRecent = path && supportedVersion((await commands.run(path, ["-v"])).output);
  if (path && isRecent && setpriv) return { type: "host", path, setpriv };
  if (!podman)
    throw new ProxyError(
      isRecent
        ? "cannot run HAProxy without setpriv; install util-linux"
        : "cannot serve routes without HAProxy; install haproxy 2.6 or later, or podman",
    );
  const localName = await fetchImage().catch((error: unknown) => {
    throw new ProxyError(`${messageOf(error)}; or install haproxy, or run agent ingress set --image`);
  });
  const hasCgroup = driver === "systemd" && !(await podmanDisablesCgroups());
  return { type: "image", image, localName, podman, cgroups: hasCgroup ? "split" : "disabled" };
}

/** Null if podman does not have the object. */
export async function inspect(
  type: "container" | "image",
  name: string,
  field: string,
  commands: Pick<Commands, "run">,
): Promise<string | null> {
  const { status, output } = await runPodman(
    commands,
    [type, "inspect", `--format={{.${field}}}`, "--", name],
    60_000,
  );
  return status === 0 ? output.trim() : null;
}

export function hasIpv6(): boolean {
  return existsSync("/proc/net/if_inet6");
}

/** A container may not allow more than the agent's own hard limit. */
export async function openFilesLimit(): Promise<number> {
  const limits = await readFile("/proc/self/limits", "latin1");
  return Math.min(openFilesMax, Number(/^Max open files +\S+ +(\d+)/m.exec(limits)?.[1] ?? openFilesMax));
}

export async function assertPortsFree(): Promise<void> {
  for (const port of [80, 443])
    for (const host of hasIpv6() ? ["0.0.0.0", "::"] : ["0.0.0.0"]) {
      const server = createServer((socket) => socket.destroy());
      const error = await new Promise<Error | undefined>((resolve) =>
        server
          .on("error", resolve)
          .listen({ host, port, ipv6Only: host === "::" }, () => server.close(resolve)),
      );
      if (!error) continue;
      throw new ProxyError(
        errnoOf(error) === "EADDRINUSE"
          ? `port ${port} is in use; stop the program that listens on it (see ss -ltnp), or exclude this host from the ingress`
          : `cannot listen on port ${port}: ${messageOf(error)}`,
      );
    }
}
