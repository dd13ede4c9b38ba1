/**
 * The flags of the program `etcd`, by the groups of its help (etcd.md 15.2). One that has the same name among the flags of `agent run`
 * is handed on as it is; `idle` says of another why it changes nothing here.
 */

import type { FlagKind, GoFlag, GoFlags } from "../../go-flags.ts";

export interface EtcdFlag extends GoFlag {
  /** As the help shows it. */
  readonly initial: string;
  readonly help: string;
  readonly idle?: string;
}

type Row = readonly [name: string, kind: FlagKind, initial: string, help: string, idle?: string];

const ownDatabase = "the database is not bbolt";
const noTracing = "there is no tracing";
const noProxy = "there is no proxy of the v2 API";
const logCut = "the log is cut by itself behind a snapshot";

const member: readonly Row[] = [
  ["name", "text", "default", "name of this member"],
  ["data-dir", "text", "NAME.etcd", "directory of its data"],
  ["wal-dir", "text", "", "directory of the log of a new member, if it is to be elsewhere"],
  ["snapshot-count", "count", "10000", "entries after which the log is cut"],
  ["snapshot-catchup-entries", "count", "5000", "entries kept for slow members", "5000 are kept"],
  ["heartbeat-interval", "count", "100", "milliseconds between the leader's heartbeats"],
  ["election-timeout", "count", "1000", "milliseconds of silence before an election"],
  ["initial-election-tick-advance", "switch", "true", "elect sooner at the start", "it always does"],
  ["listen-peer-urls", "urls", "http://localhost:2380", "where to accept the other members"],
  ["listen-client-urls", "urls", "http://localhost:2379", "where to serve clients"],
  ["listen-client-http-urls", "urls", "", "more such addresses; all serve HTTP and gRPC"],
  ["max-snapshots", "count", "5", "snapshot files to keep", "what is needed is kept"],
  ["max-wals", "count", "5", "files of the log to keep", logCut],
  ["quota-backend-bytes", "number", "0", "size from which writes are refused; 0: 2 GiB"],
  ["backend-batch-interval", "duration", "", "time between commits of the database", ownDatabase],
  ["backend-batch-limit", "number", "0", "operations between them", ownDatabase],
  ["backend-bbolt-freelist-type", "text", "map", "how free pages are kept", ownDatabase],
  [
    "reported-etcd-version",
    "text",
    "3.5.36",
    "etcd version reported to clients that check it (not a flag of etcd)",
  ],
  ["max-txn-ops", "count", "128", "most operations in a transaction"],
  ["max-request-bytes", "count", "1572864", "largest request, in bytes; at most 128 MiB"],
  ["max-concurrent-streams", "count", "65536", "calls that one gRPC connection may have open"],
  ["grpc-keepalive-min-time", "duration", "5s", "how often clients may ping at most"],
  ["grpc-keepalive-interval", "duration", "2h", "silence after which a client is asked whether it is there"],
  ["grpc-keepalive-timeout", "duration", "20s", "how long it has to answer"],
  ["socket-reuse-port", "switch", "false", "share the port", "a port is never shared"],
  ["socket-reuse-address", "switch", "false", "take an address that is closing", "it always does"],
  ["raft-read-timeout", "duration", "5s", "silence allowed between members", "the election timeout says it"],
  ["raft-write-timeout", "duration", "5s", "time to write to one", "the election timeout says it"],
  ["set-member-localaddr", "switch", "false", "call members from the peer address", "the route decides"],
  ["memory-mlock", "switch", "false", "keep memory out of the swap", ownDatabase],
];

const clustering: readonly Row[] = [
  ["initial-advertise-peer-urls", "urls", "http://localhost:2380", "peer URLs of this member for the others"],
  ["initial-cluster", "text", "default=http://localhost:2380", "all members as name=URL,name=URL"],
  ["initial-cluster-state", ["new", "existing"], "new", "existing: join a cluster that has let it in"],
  ["initial-cluster-token", "text", "etcd-cluster", "distinguishes clusters with equal URLs"],
  ["advertise-client-urls", "urls", "http://localhost:2379", "client URLs of this member for others"],
  ["discovery", "text", "", "URL of the discovery service at which the members find each other"],
  ["discovery-fallback", ["exit", "proxy"], "proxy", "what to do if that cluster is full already"],
  ["discovery-proxy", "text", "", "HTTP proxy on the way there", "the service is asked directly"],
  ["discovery-token", "text", "", "the same by an etcd cluster: what the new cluster is called there"],
  ["discovery-endpoints", "text", "", "and its client URLs"],
  ["discovery-cacert", "text", "", "where these are https: authorities that sign its certificates"],
  ["discovery-cert", "text", "", "certificate to show there"],
  ["discovery-key", "text", "", "private key of it"],
  ["discovery-insecure-skip-tls-verify", "switch", "false", "do not look at its certificates"],
  ["discovery-insecure-transport", "switch", "true", "allow http there", "the URL says it"],
  ["discovery-user", "text", "", "where auth is on there: NAME:PASSWORD"],
  ["discovery-password", "text", "", "password of that user"],
  ["discovery-dial-timeout", "duration", "2s", "time to connect there", "the others are waited for"],
  ["discovery-request-timeout", "duration", "5s", "time for an answer", "it is 7 seconds"],
  [
    "discovery-keepalive-time",
    "duration",
    "2s",
    "silence after which it is asked",
    "it is asked every second",
  ],
  ["discovery-keepalive-timeout", "duration", "6s", "time to answer that", "it is 7 seconds"],
  ["discovery-srv", "text", "", "domain whose SRV records name the members"],
  ["discovery-srv-name", "text", "", "ending of the service's name in them"],
  ["strict-reconfig-check", "switch", "true", "refuse changes that could cost the quorum"],
  ["max-learners", "number", "1", "learners that the cluster may have"],
  ["pre-vote", "switch", "true", "ask before an election", "it always does"],
  ["auto-compaction-mode", "text", "periodic", "periodic or revision"],
  ["auto-compaction-retention", "text", "0", "history to keep, in hours or a duration or revisions; 0: all"],
  ["enable-v2", "switch", "true", "serve the v2 API"],
  ["v2-deprecation", "text", "not-yet", "what becomes of v2's data", "v2 and v3 have the same keys"],
  ["enable-v2v3", "text", "", "serve v2 from v3 keys", "it always does, and without a prefix"],
  ["force-new-cluster", "switch", "false", "go on alone with the data of this member, once"],
  ["unsafe-no-fsync", "switch", "false", "do not wait for the disk", "it always waits"],
];

const security: readonly Row[] = [
  ["cert-file", "text", "", "certificate of the client port"],
  ["key-file", "text", "", "its private key"],
  ["client-cert-file", "text", "", "certificate for calls to other client ports"],
  ["client-key-file", "text", "", "its private key"],
  ["client-cert-auth", "switch", "false", "clients must show a certificate"],
  ["client-crl-file", "text", "", "clients' certificates that were revoked"],
  ["client-cert-allowed-cn", "text", "", "common names that they may have"],
  ["client-cert-allowed-hostname", "text", "", "host that clients' certificates must be for"],
  ["trusted-ca-file", "text", "", "authorities that sign clients' certificates"],
  ["auto-tls", "switch", "false", "make a certificate for the client port"],
  ["peer-cert-file", "text", "", "certificate of the peer port"],
  ["peer-key-file", "text", "", "its private key"],
  ["peer-client-cert-file", "text", "", "certificate towards other members"],
  ["peer-client-key-file", "text", "", "its private key"],
  ["peer-client-cert-auth", "switch", "false", "members must show a certificate"],
  ["peer-trusted-ca-file", "text", "", "authorities that sign members' certificates"],
  ["peer-cert-allowed-cn", "text", "", "common name that they must have"],
  ["peer-cert-allowed-hostname", "text", "", "host that they must be for"],
  ["peer-crl-file", "text", "", "members' certificates that were revoked"],
  ["peer-auto-tls", "switch", "false", "make a certificate for the peer port"],
  ["peer-skip-client-san-verification", "switch", "false", "do not compare a certificate with its address"],
  ["self-signed-cert-validity", "count", "1", "years that a certificate made here is good for"],
  ["cipher-suites", "text", "", "suites of TLS 1.2 to offer, by their names in Go"],
  ["tls-min-version", "text", "TLS1.2", "TLS1.2 or TLS1.3"],
  ["tls-max-version", "text", "TLS1.3", "TLS1.2 or TLS1.3"],
  ["cors", "text", "", "origins whose pages may use the HTTP API; * for all"],
  ["host-whitelist", "text", "*", "names by which HTTP clients may address this member"],
];

const auth: readonly Row[] = [
  ["auth-token", "text", "simple", "simple, or jwt with its options"],
  ["auth-token-ttl", "count", "300", "seconds that a simple token lives since its last use"],
  ["bcrypt-cost", "count", "10", "rounds for passwords, as a power of two"],
];

const monitoring: readonly Row[] = [
  ["metrics", "text", "basic", "basic, or extensive with the duration of every gRPC call"],
  ["listen-metrics-urls", "urls", "", "more addresses for /metrics and /health"],
  ["enable-pprof", "switch", "false", "serve profiles", "there are no Go profiles of this program"],
  ["warning-apply-duration", "duration", "100ms", "warn of slow requests", "see the metrics"],
  ["warning-unary-request-duration", "duration", "300ms", "warn of slow calls", "see the metrics"],
  ["enable-distributed-tracing", "switch", "false", "send traces", noTracing],
  ["distributed-tracing-address", "text", "", "where to", noTracing],
  ["distributed-tracing-service-name", "text", "", "as what", noTracing],
  ["distributed-tracing-instance-id", "text", "", "as whom", noTracing],
  ["distributed-tracing-sampling-rate", "number", "0", "how many", noTracing],
];

const logging: readonly Row[] = [
  ["log-level", "text", "info", "debug, info, warn, error, panic or fatal"],
  ["log-outputs", "text", "default", "stderr, stdout, or paths of files, with commas"],
  ["log-format", ["json", "console", ""], "json", "console: for people"],
  ["logger", ["zap", "capnslog", ""], "zap", "form of the log", "it is that of zap"],
  ["debug", "switch", "false", "as --log-level=debug"],
  ["log-package-levels", "text", "", "levels of single packages", "there is one level"],
  ["enable-log-rotation", "switch", "false", "rotate log files", "leave that to logrotate's copytruncate"],
  ["log-rotation-config-json", "text", "", "how", "leave that to logrotate's copytruncate"],
];

const integrity: readonly Row[] = [
  ["initial-corrupt-check", "switch", "false", "compare the data with the other members' before serving"],
  ["corrupt-check-time", "duration", "0s", "how often to compare all members' data; 0: never"],
  ["compact-hash-check-enabled", "switch", "false", "compare them after each compaction"],
  ["compact-hash-check-time", "duration", "1m", "how often to look for one"],
  ["compaction-batch-limit", "number", "1000", "revisions removed at once", "it goes by time"],
  ["compaction-sleep-interval", "duration", "10ms", "pause between them", "it goes by time"],
  ["watch-progress-notify-interval", "duration", "10m", "how often idle watchers hear of progress"],
  ["enable-lease-checkpoint", "switch", "false", "keep the rest of a lease's time", "it always does"],
  ["enable-lease-checkpoint-persist", "switch", "false", "also over restarts", "it always does"],
  ["downgrade-check-time", "duration", "5s", "how often to look for a downgrade", "there are none"],
  ["txn-mode-write-with-shared-buffer", "switch", "true", "read from a shared buffer", ownDatabase],
  ["bootstrap-defrag-threshold-megabytes", "count", "0", "defragment at the start", ownDatabase],
  ["stop-grpc-service-on-defrag", "switch", "false", "answer no calls meanwhile", "it answers them"],
  ["feature-gates", "text", "", "InitialCorruptCheck=true,CompactHashCheck=true"],
];

const others: readonly Row[] = [
  [
    "config-file",
    "text",
    "",
    "YAML file with these flags; all others, and the environment, are ignored then",
  ],
  ["enable-grpc-gateway", "switch", "true", "serve the JSON gateway under /v3"],
  ["proxy", ["off", "readonly", "on"], "off", "only off"],
  ["proxy-failure-wait", "count", "5000", "milliseconds", noProxy],
  ["proxy-refresh-interval", "count", "30000", "milliseconds", noProxy],
  ["proxy-dial-timeout", "count", "1000", "milliseconds", noProxy],
  ["proxy-write-timeout", "count", "5000", "milliseconds", noProxy],
  ["proxy-read-timeout", "count", "0", "milliseconds", noProxy],
  ["version", "switch", "false", "show the version"],
  ["help", "switch", "false", "show this"],
];

const rowsOfGroups: Readonly<Record<string, readonly Row[]>> = {
  Member: member,
  Clustering: clustering,
  Security: security,
  Auth: auth,
  Monitoring: monitoring,
  Logging: logging,
  "Integrity and tuning": integrity,
  Others: others,
};

export const flagGroups: ReadonlyMap<string, readonly EtcdFlag[]> = new Map(
  Object.entries(rowsOfGroups).map(([title, rows]) => [title, rows.map(flagOf)]),
);

function flagOf([name, kind, initial, help, idle]: Row): EtcdFlag {
  return { name, kind, initial, help, ...(idle === undefined ? {} : { idle }) };
}

/** Flags of etcd 0.4 that etcd still accepts and ignores. The help omits them. */
const obsolete: readonly EtcdFlag[] = [
  ...["cluster-active-size", "cluster-remove-delay", "cluster-sync-interval", "config", "force"],
  ...["max-result-buffer", "max-retry-attempts", "peer-heartbeat-interval", "peer-election-timeout"],
  ...["retry-interval", "snapshot", "v", "vv"],
].map((name) => flagOf([name, "ignored", "", "", "etcd ignores it too"]));

export const etcdFlags: ReadonlyMap<string, EtcdFlag> = new Map(
  [...flagGroups.values(), obsolete].flat().map((flag) => [flag.name, flag]),
);

const aliases: ReadonlyMap<string, string> = new Map([
  ["h", "help"],
  ["log-output", "log-outputs"],
  ["snapshot-catch-up-entries", "snapshot-catchup-entries"],
]);

/** By its name or an older one: up to 3.6 many began with `experimental-`. */
export function flagNamed(name: string): EtcdFlag | undefined {
  const plain = name.replace(/^experimental-/, "");
  return etcdFlags.get(aliases.get(plain) ?? plain);
}

/** For reading a command line. */
export const etcdGoFlags: GoFlags = { find: flagNamed, names: [...etcdFlags.keys()] };
