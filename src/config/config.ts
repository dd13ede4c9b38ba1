/**
 * The configuration of one agent: what the flags of `agent run` mean, checked as a whole before anything on the machine
 * is touched. Every refusal names the flag. Defaults are safe: one member, everything on loopback.
 */
import { hostname } from "node:os";
import { type GatewayConfig, parseGateway } from "../agent/gateway.ts";
import type { GrpcServerOptions } from "../api/transport/grpc-server-options.ts";
import { durationOf } from "../base/duration.ts";
import { AgentError } from "../base/errors.ts";
import type { LogOptions } from "../host/logger.ts";
import type { PeerTls } from "../host/tls/port-tls.ts";
import { type AuthOptions, parseAuth } from "./auth.ts";
import { type Bootstrap, parseBootstrap } from "./bootstrap.ts";
import { type FleetPortConfig, parseFleetPort } from "./fleet.ts";
import { parseGrpc } from "./grpc-options.ts";
import { type LimitsConfig, parseLimits } from "./limits.ts";
import { parseLog } from "./log-config.ts";
import { type MaintenanceConfig, parseEtcdVersion, parseMaintenance, parseMetrics } from "./maintenance.ts";
import { type MembershipConfig, parseMembership } from "./membership.ts";
import { type NetworkFlags, parseNetwork } from "./network.ts";
import { flagAskingForTls, parsePeerTls, parseTls, type TlsConfig } from "./tls.ts";
import {
  endpointUrls,
  isTls,
  type ListenAddress,
  limitWildcards,
  listenAddresses,
  placeOf,
  urls,
} from "./urls.ts";

/** A flag that cannot be used as given. `flag` is its name without dashes. Nothing has been read or written yet. */
export class ConfigError extends AgentError<{ code: "config.invalid"; flag: string }> {
  override readonly name = "ConfigError";
  constructor(flag: string, problem: string) {
    super(`--${flag}: ${problem}`, { code: "config.invalid", flag });
  }
}

/** The flags of `agent run` by name, as text; absent ones are undefined. cli/run/ declares the same names. */
export type RunFlags = { readonly [name: string]: string | undefined };

/** One member as `--initial-cluster` names it. Peer URLs are sorted. */
export interface InitialMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** What a raft member needs besides what every agent needs. */
export interface ServerConfig {
  readonly dataDir: string;
  /** Where a new member has its log; undefined: in the data directory. */
  readonly walDir?: string | undefined;
  readonly initialCluster: readonly InitialMember[];
  readonly clusterToken: string;
  /** Where a first start learns who else is in the cluster; absent: `initialCluster` says it. */
  readonly bootstrap?: Bootstrap | undefined;
  readonly advertisePeerUrls: readonly string[];
  readonly listenPeer: readonly ListenAddress[];
  /** Absent: peers are plain. */
  readonly peerTls?: PeerTls;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  /** A snapshot is recorded, and the log cut, after this many entries or bytes, whichever comes first. */
  readonly snapshotCount: number;
  readonly snapshotBytes: number;
  /** Watchers that asked for it, and heard nothing since, are told this often how far they are (etcd.md 5.12). */
  readonly watchProgressMs: number;
  readonly auth: AuthOptions;
  readonly membership: MembershipConfig;
  readonly maintenance: MaintenanceConfig;
  readonly limits: LimitsConfig;
}

/** Where the key-value store is: in this process, at our servers, or an etcd cluster that somebody else runs. */
export type StoreConfig =
  | { readonly type: "member"; readonly server: ServerConfig }
  | { readonly type: "servers"; readonly endpoints: readonly string[] }
  | { readonly type: "etcd"; readonly endpoints: readonly string[] };

export interface AgentConfig {
  readonly name: string;
  /** A server has a raft member; an agent that uses an external etcd is a worker of that. */
  readonly role: "server" | "worker";
  readonly dataDir: string;
  readonly store: StoreConfig;
  readonly listenClient: readonly ListenAddress[];
  readonly advertiseClientUrls: readonly string[];
  readonly tls: TlsConfig;
  /** How long a machine may be silent before its units move (fleet.md 10, agent_ttl). */
  readonly agentTtlMs: number;
  readonly metadata: Readonly<Record<string, string>>;
  readonly units: "auto" | "off";
  /** Who runs them. auto: systemd where it is process 1, our own supervisor elsewhere. */
  readonly unitDriver: "auto" | "systemd" | "embedded";
  /** Whether units run on when the agent is told to stop, or go to other machines first. */
  readonly onStop: "keep" | "leave";
  readonly fleet: FleetPortConfig;
  readonly network: NetworkFlags;
  /** Unix socket on which the CNI plugin reaches this agent; null: none. */
  readonly cniSocket: string | null;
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
}

/** sun_path of unix(7), with the zero byte at its end. */
const socketPathBytesMax = 107;

/** Checks the flags and fills in defaults. Throws ConfigError with the first flag that cannot stand. */
export function parseConfig(flags: RunFlags, rules: NameRules = {}): AgentConfig {
  const { name, dataDir } = parseNameAndDirectory(flags, rules);
  const role = oneOf(flags, "role", ["server", "worker"] as const, "server");
  const store = parseStore(flags, name, role, dataDir);
  const client = parseClient(flags, store);
  const metrics = parseMetrics(flags);
  const units = oneOf(flags, "units", ["auto", "off"] as const, "auto");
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
    agentTtlMs: duration(flags, "agent-ttl", 30_000, { min: 1_000, max: 86_400_000 }),
    metadata: parseMetadata(flags.metadata ?? ""),
    units,
    unitDriver: oneOf(flags, "unit-driver", ["auto", "systemd", "embedded"] as const, "auto"),
    fleet,
    onStop: oneOf(flags, "on-stop", ["keep", "leave"] as const, "keep"),
    network: parseNetwork(flags),
    cniSocket: parseCniSocket(flags),
    log: parseLog(flags),
    metrics,
    gateway: parseGateway(flags),
    v2: boolean(flags, "enable-v2", true),
    grpc: parseGrpc(flags),
    etcdVersion: parseEtcdVersion(flags),
  };
}

/** Throws ConfigError. */
export function parseNameAndDirectory(
  flags: RunFlags,
  { anyName = false }: NameRules = {},
): Pick<AgentConfig, "name" | "dataDir"> {
  const name = flags.name ?? hostname();
  if (!(anyName ? /^\P{Cc}+$/u : /^[A-Za-z0-9._-]+$/).test(name)) {
    throw new ConfigError("name", `"${name}" is not a name; use letters, digits, dot, dash and underscore`);
  }
  const dataDir = flags["data-dir"] ?? "data";
  if (dataDir === "") throw new ConfigError("data-dir", "is empty; give the path of a directory");
  return { name, dataDir };
}

/** Without an overlay there is nothing to attach containers to. */
function parseCniSocket(flags: RunFlags): string | null {
  if (flags["cni-socket"] === "off" || flags.network === "off") return null;
  const path = absolutePath(flags, "cni-socket", "/run/argosy/cni.sock");
  if (Buffer.byteLength(path) <= socketPathBytesMax) return path;
  throw new ConfigError(
    "cni-socket",
    `is longer than ${socketPathBytesMax} bytes, which no unix socket can be`,
  );
}

function parseStore(flags: RunFlags, name: string, role: "server" | "worker", dataDir: string): StoreConfig {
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
        "has no meaning with --etcd-endpoints: the store is elsewhere",
      );
    }
    return { type: "etcd", endpoints: endpointUrls("etcd-endpoints", etcd, hasTlsFiles) };
  }
  if (role === "worker") {
    if (servers === undefined) {
      throw new ConfigError("servers", "is needed by a worker: give the client URLs of the servers");
    }
    return { type: "servers", endpoints: endpointUrls("servers", servers, hasTlsFiles) };
  }
  if (servers !== undefined) {
    throw new ConfigError(
      "servers",
      "is for workers; add --role worker, or use --initial-cluster for a server",
    );
  }
  return { type: "member", server: parseServer(flags, name, dataDir) };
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
      `does not name this member "${name}" (it names: ${names}); fix --name or --initial-cluster`,
    );
  }
  const advertisePeerUrls = explicit ? urls("initial-advertise-peer-urls", explicit).sort() : own.peerUrls;
  if (advertisePeerUrls.join() !== own.peerUrls.join()) {
    throw new ConfigError(
      "initial-advertise-peer-urls",
      `${advertisePeerUrls.join(",")} differs from what --initial-cluster says of "${name}": ${own.peerUrls.join(",")}`,
    );
  }
  return {
    initialCluster,
    clusterToken: flags["initial-cluster-token"] ?? "etcd-cluster",
    advertisePeerUrls,
  };
}

/** The scheme is that of `--listen-peer-urls`, or else follows the peer TLS flags. */
function defaultPeerUrl(flags: RunFlags): string {
  const listen = flags["listen-peer-urls"];
  const secure = listen ? urls("listen-peer-urls", listen).every(isTls) : flagAskingForTls(flags, "peer");
  return `${secure ? "https" : "http"}://localhost:2380`;
}

function parseServer(flags: RunFlags, name: string, dataDir: string): ServerConfig {
  const { initialCluster, clusterToken, advertisePeerUrls } = parseInitialMembers(flags, name);
  const heartbeatMs = integer(flags, "heartbeat-interval", 100, { min: 10, max: 10_000 });
  const electionMs = integer(flags, "election-timeout", 1000, { min: 50, max: 50_000 });
  if (electionMs < 5 * heartbeatMs) {
    throw new ConfigError(
      "election-timeout",
      `${electionMs} ms is less than 5 heartbeat intervals (${heartbeatMs} ms each)`,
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
    electionMs,
    // 0 is etcd's word for the usual.
    snapshotCount: integer(flags, "snapshot-count", 10_000, { min: 0, max: 100_000_000 }) || 10_000,
    snapshotBytes: integer(flags, "snapshot-bytes", 64 << 20, { min: 64 << 10, max: 2 ** 40 }),
    watchProgressMs: duration(flags, "watch-progress-notify-interval", 600_000, {
      min: 100,
      max: 86_400_000,
    }),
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

/** `n1=http://h1:2380,n2=http://h2:2380,n2=http://h2b:2380`: a name may repeat, one URL each (etcd.md 15.2). */
export function parseInitialCluster(text: string): InitialMember[] {
  const members = new Map<string, string[]>();
  const seen = new Map<string, string>();
  for (const part of text.split(",").map((piece) => piece.trim())) {
    // What a loop in a template leaves at the end.
    if (part === "") continue;
    const at = part.indexOf("=");
    if (at <= 0)
      throw new ConfigError("initial-cluster", `"${part}" is not of the form name=http://host:port`);
    const name = part.slice(0, at);
    const url = peerUrl(part.slice(at + 1));
    const other = seen.get(url);
    if (other !== undefined)
      throw new ConfigError("initial-cluster", `${url} is given twice (${other}, ${name})`);
    seen.set(url, name);
    members.set(name, [...(members.get(name) ?? []), url]);
  }
  return [...members].map(([name, peerUrls]) => ({ name, peerUrls: peerUrls.sort() }));
}

function peerUrl(text: string): string {
  return urls("initial-cluster", text)[0]!;
}

export function isLoopback(host: string): boolean {
  return host === "localhost" || host.startsWith("127.") || host === "::1" || host === "[::1]";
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

/** Without a slash at its end. */
export function absolutePath(flags: RunFlags, flag: string, fallback: string): string {
  const value = flags[flag] ?? fallback;
  if (!value.startsWith("/")) throw new ConfigError(flag, `"${value}" must start with /`);
  return value.length > 1 && value.endsWith("/") ? value.slice(0, -1) : value;
}

/** A switch: absent, `true` or `false`. */
export function boolean(flags: RunFlags, flag: string, fallback: boolean): boolean {
  return oneOf(flags, flag, ["true", "false"] as const, fallback ? "true" : "false") === "true";
}

export function oneOf<Choice extends string>(
  flags: RunFlags,
  flag: string,
  choices: readonly Choice[],
  fallback: Choice,
): Choice {
  const value = flags[flag];
  if (value === undefined) return fallback;
  const choice = choices.find((candidate) => candidate === value);
  if (choice === undefined) throw new ConfigError(flag, `"${value}" is not one of ${choices.join(", ")}`);
  return choice;
}

export function integer(
  flags: RunFlags,
  flag: string,
  fallback: number,
  range: { min: number; max: number },
): number {
  const text = flags[flag];
  if (text === undefined) return fallback;
  const value = Number(text);
  if (!/^\d+$/.test(text) || value < range.min || value > range.max) {
    throw new ConfigError(flag, `"${text}" is not a whole number from ${range.min} to ${range.max}`);
  }
  return value;
}

/** A Go-style duration: `30s`, `1m30s`, `500ms`. Milliseconds. */
export function duration(
  flags: RunFlags,
  flag: string,
  fallback: number,
  range: { min: number; max: number },
): number {
  const text = flags[flag];
  if (text === undefined) return fallback;
  const { ms: valueMs, problem } = durationOf(text);
  if (problem !== undefined) {
    throw new ConfigError(flag, `"${text}" is not a duration such as 30s or 1m30s`);
  }
  if (valueMs < range.min || valueMs > range.max) {
    throw new ConfigError(flag, `"${text}" is not between ${range.min / 1000}s and ${range.max / 1000}s`);
  }
  return valueMs;
}
