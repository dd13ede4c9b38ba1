/** A replica's network namespace: a bind mount in its run directory, attached to the overlay like any container. */
import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { mkdir, readdir, readFile, rm, statfs, writeFile } from "node:fs/promises";
import { hostname } from "node:os";
import { dirname, join } from "node:path";
import { unlessMissing } from "../../../../base/errors.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import { readOrEmpty } from "../../../../host/read-file.ts";
import { isWithin } from "../../../../network/core/address.ts";
import { fixedLinkName } from "../../../../network/host/netns/link-name.ts";
import { virtualRange } from "../../../spec/model/endpoints.ts";
import { fullName, projectOf } from "../../../spec/model/names.ts";
import { hostsFile } from "../core/hosts-file.ts";
import { clusterResolver, reachableResolver, withOwnSettings } from "../core/resolver.ts";
import {
  configuresNetwork,
  containerHostName,
  containerNameOf,
  ownNames,
  podIdOf,
  type ReplicaUnit,
} from "../core/unit.ts";
import { mustRun } from "./programs.ts";
import type { ReplicaHost } from "./replica-host.ts";
import { prepareEtcDirectory } from "./run-files.ts";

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

/**
 * Returns the namespace's addresses, IPv4 first. A restart keeps them, because other hosts cannot learn new ones without a quorum. An
 * existing namespace is reused, so this also repairs the link of a running replica.
 */
export function attach(unit: ReplicaUnit, host: ReplicaHost): Promise<readonly string[]> {
  const pod = podIdOf(unit.settings);
  if (!pod) return attachAs(containerNameOf(unit.name), unit, host);
  return inPod(pod, host, async (users) => {
    await writeFile(join(users, unit.name), "");
    return attachAs(pod, unit, host);
  });
}

/** Runs one change of a pod at a time. `users` is a directory with a file for each replica in the pod's namespace. */
function inPod<Result>(
  pod: string,
  { podSteps, runDirectory }: ReplicaHost,
  work: (users: string) => Promise<Result>,
): Promise<Result> {
  const users = join(runDirectory, pod, "users");
  return podSteps.run(() => mkdir(users, { recursive: true, mode: 0o711 }).then(() => work(users)), pod);
}

async function attachAs(id: string, unit: ReplicaUnit, host: ReplicaHost): Promise<readonly string[]> {
  const { files, settings } = unit;
  const overlay = await host.overlay;
  if (!overlay?.hasSubnet()) throw unavailable("this host has no overlay subnet; see `agent net status`");
  if (!(await hasNamespace(unit))) {
    writeFileSync(files.namespace, "");
    await mustRun(host.commands, "unshare", [`--net=${files.namespace}`, "sh", "-c", namespaceSetup]);
  } else {
    const known = await readAddresses(unit);
    if (await isRouted(unit, known, overlay.addresses()?.subnets ?? [], host)) return known;
  }
  const addresses = await overlay.attach(id, files.namespace, {
    routed: settings.networks !== undefined,
    // A VPN replaces the default route.
    routes: configuresNetwork(settings) ? [virtualRange] : [],
  });
  writeFileSync(files.address, addresses.join(" "));
  return addresses;
}

/** nginx and HAProxy configurations name Docker's DNS server. The namespace's other loopback ports must stay closed to neighbours. */
export async function redirectDockerResolver({ files }: ReplicaUnit, host: ReplicaHost): Promise<void> {
  const gateway = (await host.overlay)?.addresses()?.gateways[0];
  const rules = `add table ip argosy-dns; delete table ip argosy-dns; table ip argosy-dns {
chain guard { type filter hook prerouting priority -300; iif != lo ip daddr 127.0.0.0/8 drop; iif != lo ip saddr 127.0.0.0/8 drop; }
chain output { type nat hook output priority -100; ip daddr 127.0.0.11 meta l4proto { tcp, udp } th dport 53 dnat to ${gateway}; }
chain postrouting { type nat hook postrouting priority 100; ip saddr 127.0.0.0/8 ip daddr ${gateway} masquerade; }
}`;
  const script = 'echo "$1" | "$0" -f - && echo 1 >/proc/sys/net/ipv4/conf/eth0/route_localnet';
  await mustRun(host.commands, "nsenter", [
    `--net=${files.namespace}`,
    "sh",
    "-c",
    script,
    host.commands.find("nft") ?? "nft",
    rules,
  ]);
}

export async function hasLink(unit: ReplicaUnit, host: ReplicaHost): Promise<boolean> {
  const hostEnd = fixedLinkName(podIdOf(unit.settings) ?? containerNameOf(unit.name));
  // An earlier release may have given the host's end another name.
  if (readOrEmpty("/proc/net/dev").includes(`${hostEnd}:`)) return true;
  return /^\s*eth0:/m.test(await readInside(unit, "/proc/net/dev", host));
}

/** False if the host's subnets have changed, or the link or its routes are gone. */
async function isRouted(
  unit: ReplicaUnit,
  addresses: readonly string[],
  subnets: readonly string[],
  host: ReplicaHost,
): Promise<boolean> {
  const hasAddress = (subnet: string): boolean =>
    addresses.some((address) => address !== "" && isWithin(address, subnet));
  if (addresses.length === 0 || !subnets.every(hasAddress)) return false;
  return /\beth0\b/.test(
    await readInside(unit, `/proc/net/${addresses[0]!.includes(":") ? "ipv6_route" : "route"}`, host),
  );
}

function readInside({ files }: ReplicaUnit, path: string, { commands }: ReplicaHost): Promise<string> {
  return mustRun(commands, "nsenter", [`--net=${files.namespace}`, "cat", path]);
}

async function hasNamespace({ files }: ReplicaUnit): Promise<boolean> {
  return existsSync(files.namespace) && (await unlessMissing(statfs(files.namespace)))?.type === nsfsMagic;
}

/** Writes a container's /etc/resolv.conf and, on the overlay, its /etc/hosts. Does nothing before `writeResolver`. */
export async function writeEtcFiles(
  unit: ReplicaUnit,
  instance: number | undefined,
  host: ReplicaHost,
): Promise<void> {
  const { files, settings } = unit;
  if (!settings.container || !existsSync(files.resolver)) return;
  // A VPN container names its own resolver, and the queries of its pod must not bypass that.
  const owner = host.local.podOf(unit).find((each) => each.isReady && configuresNetwork(each.unit.settings));
  const resolver = owner
    ? await readFile(owner.unit.files.containerResolver, "utf8").catch(() => "")
    : readOrEmpty(files.resolver);
  const addresses = await readAddresses(unit);
  const hosts =
    addresses.length === 0
      ? ""
      : hostsFile({
          addresses,
          hostName: containerHostName(unit, instance, { name: hostname(), id: host.cluster.machine }),
          ownNames: ownNames(settings),
          extraHosts: settings.container.extraHosts,
          gateway: (await host.overlay)?.addresses()?.gateways[0],
          hostText: readOrEmpty("/etc/hosts"),
          isService: (name) =>
            [name, fullName(name, projectOf(settings.service))].some((each) =>
              host.cluster.registry.records.has(`state/${each}`),
            ),
        });
  await prepareEtcDirectory(unit, Buffer.byteLength(hosts), host);
  // Either file may have used up the space.
  await writeReadable(files.hosts, "");
  await writeReadable(files.containerResolver, resolver);
  await writeReadable(files.hosts, hosts);
}

/** Without the DNS server, the replica gets the host's resolvers. */
export async function writeResolver({ files, settings }: ReplicaUnit, host: ReplicaHost): Promise<void> {
  const isOverlay = settings.network === "overlay";
  const { container, project } = settings;
  // The server recognizes a replica by its address, which one on the host's network does not have.
  const servers = !isOverlay && container?.dnsServers ? [] : ((await host.dns?.nameservers()) ?? []);
  if (servers.length === 0 && !isOverlay && !settings.container) return;
  const texts = resolverFiles.map(readOrEmpty);
  const fallback = isOverlay ? reachableResolver(texts) : texts[0]!;
  const text =
    servers.length > 0
      ? clusterResolver(servers, withOwnSettings(texts[0]!, container), project)
      : withOwnSettings(fallback, container);
  mkdirSync(files.resolverDirectory, { recursive: true, mode: 0o711 });
  chmodSync(files.resolverDirectory, 0o755);
  for (const path of [files.resolver, `${files.resolverDirectory}/stub-resolv.conf`])
    await writeReadable(path, text);
}

/** Also releases an address from before a reboot, whose namespace is gone. True if the replica was in a pod. */
export function detach(unit: ReplicaUnit, host: ReplicaHost): Promise<boolean> {
  const pod = podIdOf(unit.settings);
  if (!pod) return detachAs(containerNameOf(unit.name), unit, host).then(() => false);
  return inPod(pod, host, async (users) => {
    const wasIn = existsSync(join(users, unit.name));
    await rm(join(users, unit.name), { force: true });
    const isLast = (await readdir(users)).length === 0;
    // Without its VPN container, a pod must have no way out.
    if (isLast || (wasIn && configuresNetwork(unit.settings))) await detachAs(pod, unit, host);
    if (isLast) await rm(dirname(users), { recursive: true });
    return wasIn;
  });
}

async function detachAs(id: string, unit: ReplicaUnit, host: ReplicaHost): Promise<void> {
  const { files } = unit;
  await (await host.overlay)?.detach(id, files.namespace);
  await dropNamespace(unit, host);
}

/** The next `attach` creates another namespace, and moves the addresses there. */
export async function dropNamespace(unit: ReplicaUnit, host: ReplicaHost): Promise<void> {
  if (await hasNamespace(unit)) await mustRun(host.commands, "umount", ["-l", unit.files.namespace]);
}

export async function readAddresses({ files }: ReplicaUnit): Promise<readonly string[]> {
  return existsSync(files.address) ? readFileSync(files.address, "utf8").split(" ") : [];
}

export function resolverServices(): string[] {
  return ["/run/systemd/resolve", "/run/nscd"].filter((path) => existsSync(path));
}

/** Not synchronous: a replica can open these files, and its lease on one would block the agent (fcntl(2)). */
async function writeReadable(path: string, text: string): Promise<void> {
  await writeFile(path, text);
  chmodSync(path, 0o644);
}
