/**
 * Makes no-new-privileges work under AppArmor 4, which has a profile for crun that allows everything and only gives the process a name.
 * crun takes that for confinement, and stacks the container's profile on it (https://github.com/containers/crun/issues/1385). The
 * container's processes then cannot signal each other. Started without that name, crun applies both protections as it does elsewhere.
 */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import type { Commands } from "../../../../host/command/commands.ts";
import { replaceFile } from "../../../../host/replace-file.ts";
import { podman } from "./programs.ts";

const infoMs = 60_000;

/** `name-only`: it is loaded, and restricts nothing. `other`: it has rules, which must stay in force, or its mode cannot be read. */
export type CrunProfile = "none" | "name-only" | "other";

export async function crunProfile(root = ""): Promise<CrunProfile> {
  const read = (path: string): Promise<string | null> => readFile(root + path, "utf8").catch(() => null);
  if ((await read("/sys/module/apparmor/parameters/enabled"))?.startsWith("N")) return "none";
  const loaded = await read("/sys/kernel/security/apparmor/profiles");
  if (loaded === null) return existsSync(`${root}/etc/apparmor.d/crun`) ? "other" : "none";
  const mode = /^crun \((\w+)\)$/m.exec(loaded)?.[1];
  return mode === undefined ? "none" : mode === "unconfined" ? "name-only" : "other";
}

/**
 * Writes a script that starts crun without its profile, and returns its path. Null if podman uses another runtime. podman records the
 * path with a container and needs it for the removal, so it must outlast a reboot, and it chooses its flags by the file's name.
 */
export async function installCrunWrapper(
  directory: string,
  commands: Pick<Commands, "find" | "run">,
): Promise<string | null> {
  const { status, output, errors } = await podman(
    commands,
    ["info", "--format={{.Host.OCIRuntime.Path}}"],
    infoMs,
  );
  if (status !== 0) throw new Error(`podman info failed: ${errors.trim()}`);
  const runtime = output.trim();
  if (!/^[\w./-]*\/crun$/.test(runtime)) return null;
  const path = resolve(directory, "crun");
  const script = `#!/bin/sh\nexec ${commands.find("aa-exec")} --profile=unconfined -- ${runtime} "$@"\n`;
  // A file cannot be executed while it is open for writing.
  if ((await readFile(path, "utf8").catch(() => null)) !== script)
    await replaceFile(path, script, { mode: 0o700, directoryMode: 0o700 });
  return path;
}
