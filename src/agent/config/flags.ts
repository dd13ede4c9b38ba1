/**
 * The flags of `agent run`, one row each: name, type with default and range, help, and aliases. The command-line parser, the
 * environment variables, the configuration file, `--help` and docs/reference/flags.md all derive from this table.
 */
import { serverVersion } from "../../store/api/ops/version.ts";
import { grpcServerDefaults as grpc } from "../../store/api/transport/grpc-server-options.ts";
import { defaultAdminSocket } from "./admin-socket.ts";
import {
  boolean,
  duration,
  integer,
  list,
  oneOf,
  path,
  type Range,
  size,
  string,
  type ValueType,
  zeroIsDefault,
} from "./values.ts";

interface Details {
  /** Listed first in `--help`. */
  readonly common?: true;
  /** Describes a default that depends on other flags or on the host. */
  readonly derivedDefault?: string;
  readonly aliases?: readonly string[];
  /** May be given several times on the command line; the values are joined with spaces. */
  readonly repeatable?: true;
}

export type Flag = readonly [value: ValueType<unknown>, help: string, details?: Details];

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
export const longDurations: Range = [0, 10_000 * hourMs];

// biome-ignore format: one row per flag
const general = {
  name: [string(), "Name of this agent and of its raft member", { common: true, derivedDefault: "the host name" }],
  "data-dir": [string("data"), "Path to the data directory", { common: true }],
  role: [oneOf(["server", "worker"], "server"), "Role of this agent. A server is a raft member; a worker connects to servers", { common: true }],
  "config-file": [string(), "Path to a file of name=value lines that set these flags; reloaded on SIGHUP", { common: true }],
  "admin-socket": [path(defaultAdminSocket), "Path to the unix socket on which root administers a cluster created by agent init"],
  "memory-limit": [size(256), "Memory that the agent plans with, such as 512M or 2GiB. Load that would exceed it is slowed or rejected", { derivedDefault: "the cgroup limit, or the memory of the host" }],
  "log-level": [oneOf(["debug", "info", "warn", "error"], "info"), "Minimum severity of log messages", { common: true }],
  "log-format": [oneOf(["json", "text", "etcd"], "json"), "Log format; etcd is JSON with etcd's field names", { common: true }],
  "log-outputs": [string("stderr"), "Comma-separated log destinations: stderr, stdout or files to append to"],
} as const satisfies Record<string, Flag>;

// biome-ignore format: one row per flag
const clustering = {
  "initial-cluster": [string(), "Servers of a new cluster, as NAME=PEER_URL,NAME=PEER_URL", { common: true, derivedDefault: "only this server" }],
  servers: [string(), "Comma-separated client URLs of the servers that a worker connects to", { common: true }],
  "etcd-endpoints": [string(), "Comma-separated client URLs of an external etcd cluster to use as the store"],
  "initial-cluster-state": [oneOf(["new", "existing"], "new"), "Use existing to join a running cluster after agent member add"],
  "initial-cluster-token": [string("etcd-cluster"), "Token that distinguishes clusters with the same peer URLs"],
  "initial-advertise-peer-urls": [string(), "Comma-separated peer URLs that other servers use to reach this one", { derivedDefault: "from --initial-cluster, or http://localhost:2380" }],
  "listen-peer-urls": [string(), "Comma-separated URLs to listen on for peer traffic", { derivedDefault: "the advertised peer URLs" }],
  "heartbeat-interval": [integer(100, [10, 10_000]), "Time between the leader's heartbeats, in milliseconds; in a cluster made by agent init 200, and 330 when idle, unless --election-timeout is set"],
  "election-timeout": [integer(1000, [50, 50_000]), "Time without a heartbeat before an election starts, in milliseconds; at least 5 heartbeat intervals"],
  "strict-reconfig-check": [boolean(true), "Reject membership changes that could cause a loss of quorum"],
  "max-learners": [integer(1, [0, 100]), "Maximum number of learners in the cluster", { aliases: ["experimental-max-learners"] }],
  voters: [integer(undefined, [1, 9]), "Odd number of voting servers; the others are standbys. Use the same value on every server", { derivedDefault: "every server that is not a learner votes" }],
  "voter-replace-after": [duration(30_000, [1000, dayMs]), "Time after which a standby replaces an unreachable voter, if --voters is set"],
  "force-new-cluster": [boolean(false), "Start a one-member cluster from this server's data. Use it once, after quorum is permanently lost"],
} as const satisfies Record<string, Flag>;

// biome-ignore format: one row per flag
const discovery = {
  discovery: [string(), "Token URL of a v2 discovery service, used instead of --initial-cluster; the same on every server"],
  "discovery-fallback": [oneOf(["exit", "proxy"], "exit"), "Action when the --discovery cluster is already full; proxy continues as a worker"],
  "discovery-srv": [string(), "DNS domain whose _etcd-server._tcp SRV records list the servers, used instead of --initial-cluster"],
  "discovery-srv-name": [string(), "Suffix for the SRV lookup, which becomes _etcd-server-SUFFIX._tcp"],
  "discovery-endpoints": [string(), "Comma-separated client URLs of a running etcd cluster to use for v3 discovery"],
  "discovery-token": [string(), "Name of the new cluster in v3 discovery"],
  "discovery-cacert": [string(), "Path to the CA bundle that verifies the discovery endpoints"],
  "discovery-cert": [string(), "Path to the client certificate for the discovery endpoints"],
  "discovery-key": [string(), "Path to the private key of --discovery-cert"],
  "discovery-insecure-skip-tls-verify": [oneOf(["true", "false"], "false"), "Skip verification of the discovery endpoints' certificates"],
  "discovery-user": [string(), "User for the discovery endpoints, as NAME:PASSWORD or NAME"],
  "discovery-password": [string(), "Password of --discovery-user. Prefer the environment variable: command lines are visible to all local users"],
} as const satisfies Record<string, Flag>;

// biome-ignore format: one row per flag
const clientApi = {
  "listen-client-urls": [string(), "Comma-separated URLs to listen on for client traffic. While other machines can reach them without authentication, no unit is started", { common: true, derivedDefault: "port 2379 on loopback and on the peer address; https if a client TLS flag is set" }],
  "advertise-client-urls": [string(), "Comma-separated client URLs to advertise to the rest of the cluster", { common: true, derivedDefault: "from the listen addresses" }],
  "enable-v2": [boolean(true), "Serve the etcd v2 API under /v2"],
  "enable-grpc-gateway": [boolean(true), "Serve the JSON gateway under /v3"],
  cors: [string(), "Comma-separated origins that may call the HTTP API from a browser, or * for all", { derivedDefault: "none" }],
  "host-whitelist": [string(), "Comma-separated host names that HTTP clients may use to address this agent", { derivedDefault: "any" }],
  "reported-etcd-version": [string(serverVersion), "etcd version to report to clients that check it; changes no behaviour"],
  // The maximum lets a proposal fit into one frame of the peer protocol and of a snapshot file (256 MiB), beside other proposals.
  "max-request-bytes": [integer(1_572_864, [1, 128 * 2 ** 20]), "Maximum size of a client request, in bytes"],
  "max-txn-ops": [integer(128, [1, 1_000_000]), "Maximum number of operations in a transaction"],
  "max-concurrent-streams": [integer(grpc.streamsMax, [1, 2 ** 32 - 1]), "Maximum number of concurrent streams on one gRPC connection; values above the default count as the default"],
  "grpc-keepalive-min-time": [duration(grpc.keepaliveMinTimeMs, [0, dayMs]), "Minimum time that a gRPC client must wait between pings"],
  // At least a second, so that a mistaken unit cannot cause a flood of pings. With 0, etcd falls back to grpc-go's defaults, which equal ours.
  "grpc-keepalive-interval": [zeroIsDefault(duration(grpc.keepaliveIntervalMs, [1000, dayMs])), "Idle time after which the agent pings a gRPC client"],
  "grpc-keepalive-timeout": [zeroIsDefault(duration(grpc.keepaliveTimeoutMs, [1000, dayMs])), "Time to wait for a ping response before closing the connection"],
  "watch-progress-notify-interval": [duration(600_000, [100, dayMs]), "Time between progress notifications to idle watchers that request them", { aliases: ["experimental-watch-progress-notify-interval"] }],
} as const satisfies Record<string, Flag>;

// biome-ignore format: one row per flag
const storage = {
  "wal-dir": [string(), "Path to a dedicated directory for the write-ahead log; applies to a new server only", { derivedDefault: "inside --data-dir" }],
  "quota-backend-bytes": [zeroIsDefault(integer(2 * 2 ** 30)), "Database size at which writes are rejected and the NOSPACE alarm is raised; -1 disables the quota"],
  "snapshot-count": [zeroIsDefault(integer(10_000, [0, 100_000_000])), "Number of applied entries that triggers log compaction"],
  "snapshot-catchup-entries": [zeroIsDefault(integer(5000, [0, 100_000_000])), "Number of entries kept after log compaction for slow followers", { aliases: ["experimental-snapshot-catchup-entries"] }],
  "snapshot-bytes": [integer(64 * 2 ** 20, [64 * 2 ** 10, 2 ** 40]), "Size of applied entries that triggers log compaction, in bytes"],
  "auto-compaction-mode": [oneOf(["periodic", "revision"], "periodic"), "Whether --auto-compaction-retention is a duration (periodic) or a number of revisions"],
  "auto-compaction-retention": [string("0"), "Amount of key history to keep. In periodic mode a bare number means hours. 0 disables automatic compaction"],
  "initial-corrupt-check": [boolean(false), "Compare this server's data with its peers' at startup, and exit if it differs", { aliases: ["experimental-initial-corrupt-check"] }],
  "corrupt-check-time": [duration(0, longDurations), "Time between the leader's comparisons of all servers' data; 0 disables them", { aliases: ["experimental-corrupt-check-time"] }],
  "compact-hash-check-enabled": [boolean(false), "Compare all servers' data after each compaction", { aliases: ["experimental-compact-hash-check-enabled"] }],
  "compact-hash-check-time": [duration(60_000, [1, longDurations[1]]), "Time between the leader's checks for a new compaction to compare", { aliases: ["experimental-compact-hash-check-time"] }],
} as const satisfies Record<string, Flag>;

// biome-ignore format: one row per flag
const clientTls = {
  "cert-file": [string(), "Path to the TLS certificate of the client port"],
  "key-file": [string(), "Path to the private key of --cert-file"],
  "auto-tls": [boolean(false), "Generate a self-signed certificate for the client port (encrypts, does not authenticate)"],
  "trusted-ca-file": [string(), "Path to the CA bundle that verifies client certificates; setting it makes them required"],
  "client-cert-auth": [boolean(false), "Require client certificates. With authentication enabled, the common name is the user name"],
  "client-crl-file": [string(), "Path to the revocation list for client certificates"],
  "client-cert-allowed-cn": [list(), "Comma-separated common names allowed in client certificates", { derivedDefault: "any" }],
  "client-cert-allowed-hostname": [list(), "Comma-separated host names allowed in client certificates", { derivedDefault: "any" }],
  "client-cert-file": [string(), "Path to the certificate to present to other agents' client ports", { derivedDefault: "--cert-file" }],
  "client-key-file": [string(), "Path to the private key of --client-cert-file"],
  "servers-ca-file": [string(), "Path to the CA bundle that verifies the servers' client ports", { derivedDefault: "--trusted-ca-file" }],
  "servers-cert-file": [string(), "Path to the certificate to present to the servers", { derivedDefault: "--client-cert-file" }],
  "servers-key-file": [string(), "Path to the private key of --servers-cert-file"],
  "share-servers-cert": [boolean(false), "Let this worker's clients reach the servers with the worker's certificate, without one of their own"],
} as const satisfies Record<string, Flag>;

// biome-ignore format: one row per flag
const peerTls = {
  "peer-cert-file": [string(), "Path to the TLS certificate for peer traffic"],
  "peer-key-file": [string(), "Path to the private key of --peer-cert-file"],
  "peer-auto-tls": [boolean(false), "Generate a self-signed certificate for the peer port (encrypts, does not authenticate)"],
  "peer-trusted-ca-file": [string(), "Path to the CA bundle that verifies peer certificates; setting it makes them required"],
  "peer-client-cert-auth": [boolean(false), "Require certificates from peers"],
  "peer-crl-file": [string(), "Path to the revocation list for peer certificates"],
  "peer-cert-allowed-cn": [list(), "Comma-separated common names allowed in peer certificates", { derivedDefault: "any" }],
  "peer-cert-allowed-hostname": [list(), "Comma-separated host names allowed in peer certificates", { derivedDefault: "any" }],
  "peer-client-cert-file": [string(), "Path to the certificate to present when connecting to peers", { derivedDefault: "--peer-cert-file" }],
  "peer-client-key-file": [string(), "Path to the private key of --peer-client-cert-file"],
  "peer-skip-client-san-verification": [boolean(false), "Do not check a peer's certificate against its source address", { aliases: ["experimental-peer-skip-client-san-verification"] }],
} as const satisfies Record<string, Flag>;

const tlsVersions = ["TLS1.2", "TLS1.3"] as const;

// biome-ignore format: one row per flag
const security = {
  "tls-min-version": [oneOf(tlsVersions, "TLS1.2"), "Minimum TLS version of the client and peer ports"],
  "tls-max-version": [oneOf(tlsVersions, "TLS1.3"), "Maximum TLS version of the client and peer ports"],
  "cipher-suites": [list(), "Comma-separated TLS 1.2 cipher suites, named as in Go"],
  "self-signed-cert-validity": [integer(1, [1, 100]), "Validity of certificates from --auto-tls and --peer-auto-tls, in years"],
  "auth-token": [string("simple"), "Type of auth tokens: simple, or jwt,priv-key=PATH,pub-key=PATH,sign-method=RS256,ttl=10m"],
  "auth-token-ttl": [integer(300, [1, 31_536_000]), "Lifetime of a simple token after its last use, in seconds"],
  "bcrypt-cost": [integer(10, [4, 31]), "bcrypt cost factor for password hashes"],
} as const satisfies Record<string, Flag>;

// biome-ignore format: one row per flag
const units = {
  metadata: [string(), "Host metadata for placing units, as KEY=VALUE,KEY=VALUE", { common: true }],
  units: [oneOf(["auto", "off"], "auto"), "Whether to run units on this host"],
  "unit-driver": [oneOf(["auto", "systemd", "embedded"], "auto"), "Service manager for units. auto uses systemd if it is running, and otherwise the embedded supervisor"],
  "allow-unauthenticated-units": [boolean(false), "Start units even if other machines can write the store without credentials. Anyone who reaches such a port is then root on this host"],
  "agent-ttl": [duration(30_000, [1000, dayMs]), "Time without a report from a host after which its units are rescheduled"],
  "on-stop": [oneOf(["keep", "leave"], "keep"), "What happens to this host's units when the agent stops: keep lets them run, leave moves them first"],
  "fleet-listen": [string(), "Comma-separated additional URLs for the fleet API, such as http://10.0.0.1:49153"],
  "fleet-socket": [string("/var/run/fleet.sock"), "Path to the unix socket of the fleet API, or off. With --units off, it is served only if this flag is set"],
} as const satisfies Record<string, Flag>;

// biome-ignore format: one row per flag
const network = {
  iface: [string(), "Interface for overlay traffic, by name or address. Of several, the first that exists is used", { common: true, repeatable: true, derivedDefault: "the default route's interface" }],
  "iface-regex": [string(), "Space-separated regular expressions that select the overlay's interface by name or address", { repeatable: true }],
  "iface-can-reach": [string(), "Select the overlay's interface by the route to this IP address"],
  network: [string("auto"), "Overlay networks to join: auto, off, or comma-separated NAME=KEY_PREFIX for named networks", { repeatable: true }],
  "network-prefix": [path("/coreos.com/network"), "Key prefix of the overlay's configuration and leases"],
  "public-ip": [string(), "IPv4 address that other hosts use to reach this one", { derivedDefault: "the interface's address" }],
  "public-ipv6": [string(), "IPv6 address that other hosts use to reach this one", { derivedDefault: "the interface's address" }],
  "subnet-file": [path("/run/flannel/subnet.env"), "File to write this host's subnet and MTU to"],
  "subnet-lease-renew-margin": [integer(60, [1, 1439]), "Time before expiry at which the subnet lease is renewed, in minutes"],
  "ip-masq": [boolean(true), "Masquerade traffic that leaves the overlay. Set to false to leave this to Docker or CNI"],
  "ip-masq-fully-random-disable": [boolean(false), "Keep source ports where possible when masquerading"],
  "iptables-forward-rules": [boolean(true), "Accept overlay traffic in the iptables FORWARD chain, where Docker sets a drop policy"],
  "ip-forward": [boolean(true), "Enable IP forwarding in the kernel once an overlay is configured"],
  "ip-blackhole-route": [boolean(false), "Add a blackhole route for this host's subnet, which drops packets to it until a bridge exists"],
  "udp-offloads": [string("all"), "Kernel offloads that the udp backend may use: all, none, or a list of tso, uso, gso and gro. With none, it moves one packet per system call"],
  dns: [boolean(true), "Serve DNS on this host's overlay gateway address once the cluster has a service. If set explicitly, or after agent init, a SkyDNS key starts it too"],
  "cni-socket": [path("/run/argosy/cni.sock"), "Path to the unix socket that the CNI plugin connects to, or off"],
} as const satisfies Record<string, Flag>;

// biome-ignore format: one row per flag
const monitoring = {
  metrics: [oneOf(["basic", "extensive"], "basic"), "Level of detail of metrics; extensive adds gRPC latency histograms"],
  "listen-metrics-urls": [string(), "Comma-separated additional URLs for /metrics, /health, /livez and /readyz"],
} as const satisfies Record<string, Flag>;

/** In the order of `--help` and of the reference page. */
export const flagGroups = {
  General: general,
  Clustering: clustering,
  Discovery: discovery,
  "Client API": clientApi,
  Storage: storage,
  "Client TLS": clientTls,
  "Peer TLS": peerTls,
  Security: security,
  Units: units,
  Network: network,
  Monitoring: monitoring,
};

type Intersection<Union> = (Union extends unknown ? (each: Union) => void : never) extends (
  all: infer All,
) => void
  ? All
  : never;
type Table = Intersection<(typeof flagGroups)[keyof typeof flagGroups]>;

export type FlagName = keyof Table;

export const flagTable: Readonly<Record<FlagName, Flag>> = Object.assign({}, ...Object.values(flagGroups));

/** The flags as the user gave them, as text. An absent flag is undefined, so "not given" differs from the default. */
export type RunFlags = { readonly [Name in FlagName]?: string | undefined };

/** The parsed value of a flag, or its default. Throws ConfigError. */
export function read<Name extends FlagName>(
  flags: RunFlags,
  name: Name,
): ReturnType<Table[Name][0]["parse"]> {
  return flagTable[name][0].parse(name, flags[name]) as ReturnType<Table[Name][0]["parse"]>;
}
