/** A replica's network namespace: a bind mount in its run directory, attached to the overlay like any container. */
import { chmod, readFile, statfs, writeFile } from "node:fs/promises";
import { containerNameOf, type ReplicaUnit } from "../core/host/render.ts";
import { hasStubResolver, reachableResolver } from "../core/host/resolver.ts";
import { mustRun } from "./programs.ts";
import { unlessMissing } from "./records.ts";
import type { ReplicaHost } from "./replica-host.ts";

const nsfsMagic = 0x6e736673;

/** As in Docker, any user may bind low ports and send pings. /proc/sys may be read-only. */
const namespaceSetup = `cd /proc/sys/net/ipv4
echo 0 >ip_unprivileged_port_start
echo 0 2147483647 >ping_group_range
true`;

/** The host's file, then the files in which local resolvers list their upstream servers. */
const resolverFiles = [
  "/etc/resolv.conf",
  "/run/systemd/resolve/resolv.conf",
  "/run/NetworkManager/no-stub-resolv.conf",
  "/run/dnsmasq/resolv.conf",
] as const;

/** Creates the namespace and returns its address. */
export async function attach({ name, files, settings }: ReplicaUnit, host: ReplicaHost): Promise<string> {
  const overlay = await host.overlay;
  if (!overlay?.hasSubnet()) throw new Error("this host has no overlay subnet; see `agent net status`");
  await writeFile(files.namespace, "");
  await mustRun(host.commands, "unshare", [`--net=${files.namespace}`, "sh", "-c", namespaceSetup]);
  const address = await overlay.attach(containerNameOf(name), files.namespace, settings.publish);
  await writeReadable(files.resolver, reachableResolver(await Promise.all(resolverFiles.map(readText))));
  await writeFile(files.address, address);
  return address;
}

/** Also releases an address from before a reboot, whose namespace is gone. */
export async function detach({ name, files }: ReplicaUnit, host: ReplicaHost): Promise<void> {
  await (await host.overlay)?.detach(containerNameOf(name), files.namespace);
  if ((await unlessMissing(statfs(files.namespace)))?.type === nsfsMagic)
    await mustRun(host.commands, "umount", ["-l", files.namespace]);
}

export function readAddress({ files }: ReplicaUnit): Promise<string | null> {
  return unlessMissing(readFile(files.address, "utf8"));
}

export async function hostHasStubResolver(): Promise<boolean> {
  return hasStubResolver(await readText(resolverFiles[0]));
}

async function writeReadable(path: string, text: string): Promise<void> {
  await writeFile(path, text);
  await chmod(path, 0o644);
}

function readText(path: string): Promise<string> {
  return readFile(path, "utf8").catch(() => "");
}
