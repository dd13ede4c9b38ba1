/** The flags of `agent run` that follow from a data directory prepared by `agent init` or `agent join`. */

import { ConfigError } from "../../base/config-error.ts";
import { clientUrlOf, peerUrlOf, votersMax } from "../../cluster/trust/core/records.ts";
import type { HostFiles, HostSettings } from "../../cluster/trust/host/host-files.ts";
import { type FlagName, flagGroups, type RunFlags } from "./flags.ts";

/** Setting any of these could open the cluster or detach the host from it. */
const fixed: ReadonlySet<string> = new Set([
  ...[flagGroups.Discovery, flagGroups["Client TLS"], flagGroups["Peer TLS"]].flatMap((group) =>
    Object.keys(group),
  ),
  ...([
    "name",
    "role",
    "servers",
    "etcd-endpoints",
    "voters",
    "initial-cluster",
    "initial-cluster-state",
  ] satisfies FlagName[]),
  ...([
    "initial-advertise-peer-urls",
    "listen-peer-urls",
    "listen-client-urls",
    "advertise-client-urls",
  ] satisfies FlagName[]),
  ...(["enable-v2", "fleet-listen", "network-prefix", "public-ip", "wal-dir"] satisfies FlagName[]),
]);

/** Throws ConfigError if `given` contradicts the directory. */
export function securedFlags(
  given: RunFlags,
  files: HostFiles,
  settings: Omit<HostSettings, "cluster" | "format">,
): RunFlags {
  const { name, role, address, localAddress = address } = settings;
  const listened = [...new Set([address, localAddress])];
  const { identityPath: identity, authoritiesPath: authorities } = files;
  const own: RunFlags = {
    ...{ name, role, "public-ip": address, "enable-v2": "false" },
    ...{
      "listen-client-urls": listened.map(clientUrlOf).join(),
      "advertise-client-urls": clientUrlOf(address),
    },
    ...{
      "cert-file": identity,
      "key-file": identity,
      "trusted-ca-file": authorities,
      "client-cert-auth": "true",
    },
    ...(role === "worker"
      ? { servers: settings.servers.join(), "fleet-socket": "off", "enable-grpc-gateway": "false" }
      : {
          ...{ "initial-advertise-peer-urls": peerUrlOf(address), voters: String(votersMax) },
          ...(settings.localAddress && { "listen-peer-urls": listened.map(peerUrlOf).join() }),
          ...{ "peer-cert-file": identity, "peer-key-file": identity, "peer-trusted-ca-file": authorities },
          // The source address of a host with several interfaces need not be the one in its certificate.
          ...{ "peer-client-cert-auth": "true", "peer-skip-client-san-verification": "true" },
        }),
    ...(settings.isWitness && { units: "off", network: "off" }),
  };
  const set = Object.entries(given).filter(([, value]) => value !== undefined);
  for (const [flag, value] of set) {
    if (!fixed.has(flag) || value === own[flag as FlagName]) continue;
    throw new ConfigError(
      flag,
      `cannot be set, because ${files.dataDir} belongs to a cluster created by agent init; remove the flag or its variable`,
    );
  }
  if (/\b(https|unixs):/.test(given["listen-metrics-urls"] ?? ""))
    throw new ConfigError(
      "listen-metrics-urls",
      "must not use TLS in a cluster created by agent init; scrape the client port with a viewer's credentials",
    );
  const choosesInterface = given["iface-regex"] !== undefined || given["iface-can-reach"] !== undefined;
  const defaults: RunFlags = {
    "auto-compaction-retention": "1h",
    ...(!choosesInterface && { iface: localAddress }),
  };
  return { ...defaults, ...Object.fromEntries(set), ...own };
}
