/** The demo's three hosts, and the guest book on them. */
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { attempt, must } from "../lab/command.ts";
import { diskPath } from "../lab/host-script.ts";
import type { Host, Lab } from "../lab/hosts.ts";
import { configurePodman } from "../lab/podman.ts";
import { run } from "../lab/secured-hosts.ts";
import { findProgram } from "./requirements.ts";

/** A host starts with a copy of this machine's files, which may include a real installation. */
const inherited = [
  "/etc/containers/containers.conf.d",
  "/etc/systemd/system/argosy*",
  "/etc/argosy",
  "/etc/default/argosy",
  "/root/.config/argosy",
  "/root/.config/containers",
  "/root/guestbook",
  "/usr/local/bin/agent",
  "/var/lib/argosy*",
];

const applets = "sh cat date head httpd ls sed sleep touch tr".split(" ");

/** Runs `agent init` on the first host, and `agent join` on the others. */
export async function formCluster(lab: Lab): Promise<void> {
  for (const host of lab.hosts) {
    await host.must(`rm -rf --one-file-system ${inherited.join(" ")}`);
    configurePodman(host, { driver: "overlay", root: `${diskPath}/containers` });
    await host.drive.flush();
  }
  const [first, ...others] = lab.hosts;
  await show(first, "agent init");
  for (const host of others) {
    const token = await show(first, "agent token create --role server");
    console.log(`${host.name}# agent join TOKEN`);
    await run(host, "agent join -", token);
  }
}

export async function deployGuestbook(host: Host): Promise<void> {
  const directory = host.resolve("/root/guestbook");
  await must(["cp", "-r", join(import.meta.dirname, "guestbook"), directory]);
  const busybox = findProgram("busybox")!;
  // ldd prints no path for a static program.
  const libraries = (await attempt(["ldd", busybox])).stdout.match(/\/\S+/g) ?? [];
  for (const library of libraries) host.put(library, `/root/guestbook/root${library}`);
  host.put(busybox, "/root/guestbook/root/bin/busybox");
  for (const name of applets) symlinkSync("busybox", `${directory}/root/bin/${name}`);
  await show(host, "agent deploy --build guestbook/compose.yaml");
}

/** Returns the text of an admin's credentials file. */
export async function createCredentials(host: Host): Promise<string> {
  await run(host, "agent credentials create demo --role admin --out demo.credentials");
  return host.read("/root/demo.credentials");
}

function show(host: Host, command: string): Promise<string> {
  console.log(`${host.name}# ${command}`);
  return run(host, command);
}
