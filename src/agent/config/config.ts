/**
 * The configuration of one agent: what the flags of `agent run` mean, checked as a whole before anything on the machine
 * is touched. Every refusal names the flag. Defaults are safe: one member, everything on loopback.
 */

import { hostname } from "node:os";
import { ConfigError } from "../../base/config-error.ts";
import type { AgentSettings, StoreConfig } from "../../cluster/settings.ts";
import type { LogOptions } from "../../host/logger.ts";
import {
  endpointUrls,
  isLoopback,
  isTls,
  type ListenAddress,
  limitWildcards,
  listenAddresses,
  placeOf,
  urls,
} from "../../host/urls.ts";
import type { GrpcServerOptions } from "../../store/api/transport/grpc-server-options.ts";
import { parseInitialCluster } from "../../store/server/initial-cluster.ts";
import type { ServerConfig } from "../../store/server/options.ts";
import { receiveSlackBytes } from "../../store/server/options.ts";
import { parseAuth } from "./auth.ts";
import { parseBootstrap } from "./bootstrap.ts";
import { type RunFlags, read } from "./flags.ts";
import { type FleetPortConfig, parseFleetPort } from "./fleet.ts";
import { type GatewayConfig, parseGateway } from "./gateway.ts";
import { parseGrpc } from "./grpc.ts";
import { parseLimits } from "./limits.ts";
import { parseLog } from "./log.ts";
import { parseEtcdVersion, parseMaintenance, parseMetrics } from "./maintenance.ts";
import { parseMembership } from "./membership.ts";
import { parseNetwork } from "./network.ts";
import { flagAskingForTls, parsePeerTls, parseTls, type TlsConfig } from "./tls.ts";

export interface AgentConfig extends AgentSettings {
  readonly tls: TlsConfig;
  /** Units start even if others can write the store without credentials. */
  readonly allowsUnauthenticatedUnits: boolean;
  readonly fleet: FleetPortConfig;
  /** Undefined: the limit of the cgroup or the machine. */
  readonly memoryLimitBytes: number | undefined;
  readonly log: LogOptions;
  readonly metrics: {
    /** Whether the duration of every gRPC call is measured. */
    readonly extensive: boolean;
    /** Where the monitoring endpoints are served besides the client port. */
    readonly listen: readonly ListenAddress[];
  };
  readonly gateway: GatewayConfig;
  /** Whether the v2 API is served. */
  readonly v2: boolean;
  readonly grpc: GrpcServerOptions;
  /** The etcd version that clients are told. */
  readonly etcdVersion: string;
}

export interface NameRules {
  /** Accept any printable member name, as etcd does. */
  readonly anyName?: boolean;
  /** The flags were derived from the files of a secured host (agent/config/secured-flags.ts). */
  readonly isSecured?: boolean;
}

/** sun_path of unix(7), with the zero byte at its end. */
const socketPathBytesMax = 107;

/** Checks the flags and fills in defaults. Throws ConfigError with the first flag that cannot stand. */
export function parseConfig(flags: RunFlags, rules: NameRules = {}): AgentConfig {
  const { name, dataDir } = parseNameAndDirectory(flags, rules);
  const role = read(flags, "role");
  const store = parseStore(flags, { name, dataDir, role }, rules);
  const client = parseClient(flags, store);
  const metrics = parseMetrics(flags);
  const units = read(flags, "units");
  const fleet = parseFleetPort(flags, { units });
  const listen = [...client.listenClient, ...metrics.listen, ...fleet.listen];
  limitWildcards([...listen, ...(store.type === "member" ? store.server.listenPeer : [])]);
  return {
    name,
    role: store.type === "member" ? "server" : "worker",
    dataDir,
    store,
    ...client,
    tls: parseTls(
      flags,
      { dataDir, listen, hosts: hostsOf(listen, client.advertiseClientUrls) },
      store.type === "member" ? store.server.peerTls : undefined,
    ),
    agentTtlMs: read(flags, "agent-ttl"),
    metadata: parseMetadata(flags.metadata ?? ""),
    units,
    areUnitsRequested: Boolean(rules.isSecured || flags.units || flags["unit-driver"]),
    allowsUnauthenticatedUnits: read(flags, "allow-unauthenticated-units"),
    unitDriver: read(flags, "unit-driver"),
    fleet,
    onStop: read(flags, "on-stop"),
    network: parseNetwork(flags, rules),
    cniSocket: parseCniSocket(flags),
    servesDns: read(flags, "dns") && parseCniSocket(flags) !== null,
    servesSkydnsAlone: flags.dns !== undefined || flags["admin-socket"] !== undefined,
    memoryLimitBytes: read(flags, "memory-limit"),
    log: parseLog(flags),
    metrics,
    gateway: parseGateway(flags),
    v2: read(flags, "enable-v2"),
    grpc: parseGrpc(flags),
    etcdVersion: parseEtcdVersion(flags),
    adminSocket: rules.isSecured ? read(flags, "admin-socket") : null,
  };
}

/** Throws ConfigError. */
export function parseNameAndDirectory(
  flags: RunFlags,
  { anyName = false }: NameRules = {},
): Pick<AgentConfig, "name" | "dataDir"> {
  const name = flags.name ?? hostname();
  if (!(anyName ? /^\P{Cc}+$/u : /^[A-Za-z0-9._-]+$/).test(name)) {
    throw new ConfigError(
      "name",
      `"${name}" is not a valid name; use letters, digits, dot, dash and underscore`,
    );
  }
  const dataDir = read(flags, "data-dir");
  if (dataDir === "") throw new ConfigError("data-dir", "is empty; give the path of a directory");
  return { name, dataDir };
}

/** Without an overlay there is nothing to attach containers to. */
function parseCniSocket(flags: RunFlags): string | null {
  if (flags["cni-socket"] === "off" || flags.network === "off") return null;
  const path = read(flags, "cni-socket");
  if (Buffer.byteLength(path) <= socketPathBytesMax) return path;
  throw new ConfigError(
    "cni-socket",
    `is longer than ${socketPathBytesMax} bytes, the limit for a unix socket; use a shorter path`,
  );
}

function parseStore(
  flags: RunFlags,
  { name, dataDir, role }: Pick<AgentConfig, "name" | "dataDir" | "role">,
  rules: NameRules,
): StoreConfig {
  const servers = flags.servers;
  const etcd = flags["etcd-endpoints"];
  const hasTlsFiles = Boolean(flags["servers-ca-file"] || flags["servers-cert-file"]);
  if (servers !== undefined && etcd !== undefined) {
    throw new ConfigError("etcd-endpoints", "cannot be given together with --servers; choose one store");
  }
  if (etcd !== undefined) {
    if (flags["initial-cluster"] !== undefined) {
      throw new ConfigError(
        "initial-cluster",
        "cannot be used with --etcd-endpoints, which selects an external store; remove one of them",
      );
    }
    return { type: "etcd", endpoints: endpointUrls("etcd-endpoints", etcd, hasTlsFiles) };
  }
  if (role === "worker") {
    if (servers === undefined) {
      throw new ConfigError("servers", "is required for a worker; set it to the client URLs of the servers");
    }
    return { type: "servers", endpoints: endpointUrls("servers", servers, hasTlsFiles) };
  }
  if (servers !== undefined) {
    throw new ConfigError(
      "servers",
      "is for workers; add --role worker, or use --initial-cluster for a server",
    );
  }
  return { type: "member", server: parseServer(flags, name, dataDir, rules) };
}

/** The members of a new cluster, and the peer URLs of the one called `name`. Throws ConfigError. */
export function parseInitialMembers(
  flags: RunFlags,
  name: string,
): Pick<ServerConfig, "initialCluster" | "clusterToken" | "advertisePeerUrls"> {
  const explicit = flags["initial-advertise-peer-urls"];
  const initialCluster = flags["initial-cluster"]
    ? parseInitialCluster(flags["initial-cluster"])
    : [
        {
          name,
          peerUrls: explicit ? urls("initial-advertise-peer-urls", explicit).sort() : [defaultPeerUrl(flags)],
        },
      ];
  const own = initialCluster.find((member) => member.name === name);
  if (!own) {
    const names = initialCluster.map((member) => member.name).join(", ");
    throw new ConfigError(
      "initial-cluster",
      `does not include this member "${name}" (it lists: ${names}); fix --name or --initial-cluster`,
    );
  }
  const advertisePeerUrls = explicit ? urls("initial-advertise-peer-urls", explicit).sort() : own.peerUrls;
  if (advertisePeerUrls.join() !== own.peerUrls.join()) {
    throw new ConfigError(
      "initial-advertise-peer-urls",
      `${advertisePeerUrls.join(",")} differs from the URLs of "${name}" in --initial-cluster (${own.peerUrls.join(",")}); make them equal`,
    );
  }
  return {
    initialCluster,
    clusterToken: read(flags, "initial-cluster-token"),
    advertisePeerUrls,
  };
}

/** The scheme is that of `--listen-peer-urls`, or else follows the peer TLS flags. */
function defaultPeerUrl(flags: RunFlags): string {
  const listen = flags["listen-peer-urls"];
  const secure = listen ? urls("listen-peer-urls", listen).every(isTls) : flagAskingForTls(flags, "peer");
  return `${secure ? "https" : "http"}://localhost:2380`;
}

function parseServer(flags: RunFlags, name: string, dataDir: string, rules: NameRules): ServerConfig {
  const { initialCluster, clusterToken, advertisePeerUrls } = parseInitialMembers(flags, name);
  // Heartbeats are most of an idle server's work. Three still fit into the default election timeout.
  const isSlow = rules.isSecured && (flags["heartbeat-interval"] ?? flags["election-timeout"]) === undefined;
  const heartbeatMs = isSlow ? 200 : read(flags, "heartbeat-interval");
  const electionMs = read(flags, "election-timeout");
  if (electionMs < 5 * heartbeatMs) {
    throw new ConfigError(
      "election-timeout",
      `${electionMs} ms is less than 5 heartbeat intervals (${heartbeatMs} ms each); raise it, or lower --heartbeat-interval`,
    );
  }
  const listen = flags["listen-peer-urls"];
  const listenPeer = listen
    ? listenAddresses("listen-peer-urls", urls("listen-peer-urls", listen))
    : listenAddresses(flags["initial-cluster"] ? "initial-cluster" : "listen-peer-urls", advertisePeerUrls);
  return {
    dataDir,
    walDir: flags["wal-dir"] || undefined,
    initialCluster,
    clusterToken,
    bootstrap: parseBootstrap(flags),
    advertisePeerUrls,
    listenPeer,
    peerTls: parsePeerTls(flags, {
      dataDir,
      listen: listenPeer,
      hosts: hostsOf(listenPeer, advertisePeerUrls),
    }),
    heartbeatMs,
    idleHeartbeatMs: isSlow ? 330 : heartbeatMs,
    electionMs,
    snapshotCount: read(flags, "snapshot-count"),
    catchUpEntries: read(flags, "snapshot-catchup-entries"),
    snapshotBytes: read(flags, "snapshot-bytes"),
    watchProgressMs: read(flags, "watch-progress-notify-interval"),
    auth: parseAuth(flags),
    membership: parseMembership(flags),
    maintenance: parseMaintenance(flags),
    limits: parseLimits(flags),
  };
}

/**
 * Clients are served on loopback unless flags say otherwise, or the member's own peer URL names another address: then on
 * that address too, since the other members' agents have to reach it. These default addresses use TLS if a TLS flag is given.
 */
function parseClient(
  flags: RunFlags,
  store: StoreConfig,
): Pick<AgentConfig, "listenClient" | "advertiseClientUrls"> {
  const listen = flags["listen-client-urls"];
  const advertise = flags["advertise-client-urls"];
  const peerHosts =
    store.type === "member" ? store.server.advertisePeerUrls.map((url) => new URL(url).hostname) : [];
  const outside = peerHosts.filter((host) => host !== "" && !isLoopback(host));
  const tlsFlag = listen ? undefined : flagAskingForTls(flags, "client");
  const listenClient: ListenAddress[] = listen
    ? listenAddresses("listen-client-urls", urls("listen-client-urls", listen))
    : ["127.0.0.1", ...outside].map((host) => ({
        host: unbracket(host),
        port: 2379,
        flag: "listen-client-urls",
        ...(tlsFlag === undefined ? {} : { tls: "only" }),
      }));
  if (advertise !== undefined) {
    const advertiseClientUrls = urls("advertise-client-urls", advertise);
    if (tlsFlag !== undefined && !advertiseClientUrls.some(isTls)) {
      throw new ConfigError(
        "advertise-client-urls",
        `has no https:// URL, but --${tlsFlag} makes the client port use TLS; write https://, or set --listen-client-urls`,
      );
    }
    return { listenClient, advertiseClientUrls };
  }
  const reachable = listenClient.filter((address) => !["", "0.0.0.0", "::"].includes(address.host));
  const preferred = reachable.filter((address) => !isLoopback(address.host));
  const chosen = preferred.length > 0 ? preferred : reachable;
  if (chosen.length === 0 && outside.length === 0 && listen !== undefined) {
    return { listenClient, advertiseClientUrls: [urlOf({ ...listenClient[0]!, host: hostname() })] };
  }
  const advertiseClientUrls =
    chosen.length > 0
      ? chosen.map(urlOf)
      : outside.map((host) => urlOf({ ...listenClient[0]!, host: unbracket(host) }));
  return { listenClient, advertiseClientUrls };
}

function unbracket(host: string): string {
  return host.startsWith("[") ? host.slice(1, -1) : host;
}

/** What others call to reach this address. Where both are served, with TLS. */
function urlOf(address: ListenAddress): string {
  const scheme = address.path === undefined ? "http" : "unix";
  return `${scheme}${address.tls === undefined ? "" : "s"}://${placeOf(address)}`;
}

/** The names and addresses that a certificate of this agent is for. */
function hostsOf(listen: readonly ListenAddress[], advertised: readonly string[]): string[] {
  const named = advertised.filter(isTls).map((url) => unbracket(new URL(url).hostname));
  const bound = listen.filter((address) => address.tls !== undefined).map((address) => address.host);
  return [...new Set(["localhost", ...bound, ...named])].filter((host) => host !== "");
}

/** `k=v,k=v`; the last of equal keys wins (fleet.md 10). */
function parseMetadata(text: string): Record<string, string> {
  const metadata: Record<string, string> = {};
  for (const part of text.split(",").map((piece) => piece.trim())) {
    if (part === "") continue;
    const at = part.indexOf("=");
    if (at <= 0) throw new ConfigError("metadata", `"${part}" is not of the form key=value`);
    metadata[part.slice(0, at).trim()] = part.slice(at + 1).trim();
  }
  return metadata;
}

/** What the client port takes in one message: a worker does not know the servers' limit, and keeps to the usual one. */
export function receiveLimit({ store }: { readonly store: StoreConfig }): {
  readonly receiveBytesMax?: number;
} {
  if (store.type !== "member") return {};
  return { receiveBytesMax: store.server.limits.requestBytesMax + receiveSlackBytes };
}

/** Supplies the stored peer URLs unless a flag names some. All default addresses follow from them, as at the first start. */
export function withPeerUrls(flags: RunFlags, stored: readonly string[] | null): RunFlags {
  if (stored === null || flags["initial-cluster"] || flags["initial-advertise-peer-urls"]) return flags;
  return { ...flags, "initial-advertise-peer-urls": stored.join(",") };
}
