import type { GoFlags } from "../../go-flags.ts";
import { type DocumentedFlag, type FlagGroups, flagOf, groupsOf, type Row } from "../flag-help.ts";

const ownDatabase = "the database is not bbolt";
const noTracing = "tracing is not supported";
const noProxy = "the v2 proxy is not supported";
const logCut = "the log is compacted automatically after each snapshot";

// biome-ignore format: one row per flag
const member: readonly Row[] = [
  ["name", "text", "default", "Name of this member"],
  ["data-dir", "text", "NAME.etcd"],
  ["wal-dir", "text", ""],
  ["snapshot-count", "count", "10000"],
  ["snapshot-catchup-entries", "count", "5000"],
  ["heartbeat-interval", "count", "100"],
  ["election-timeout", "count", "1000"],
  ["initial-election-tick-advance", "switch", "true", "Shorten the first election timeout at startup", "always enabled"],
  ["listen-peer-urls", "urls", "http://localhost:2380"],
  ["listen-client-urls", "urls", "http://localhost:2379", "Comma-separated URLs to listen on for client traffic"],
  ["listen-client-http-urls", "urls", "", "Comma-separated additional client URLs; every client URL serves both HTTP and gRPC"],
  ["max-snapshots", "count", "5", "Number of snapshot files to keep", "unneeded snapshots are deleted automatically"],
  ["max-wals", "count", "5", "Number of write-ahead log files to keep", logCut],
  ["quota-backend-bytes", "number", "0", "Database size at which writes are rejected and the NOSPACE alarm is raised; 0 means 2 GiB"],
  ["backend-batch-interval", "duration", "", "Time between database commits", ownDatabase],
  ["backend-batch-limit", "number", "0", "Number of operations that triggers a database commit", ownDatabase],
  ["backend-bbolt-freelist-type", "text", "map", "Data structure of the bbolt freelist", ownDatabase],
  ["reported-etcd-version", "text", "3.5.36", "etcd version to report to clients that check it (an Argosy extension)"],
  ["max-txn-ops", "count", "128"],
  ["max-request-bytes", "count", "1572864", "Maximum size of a client request, in bytes; at most 128 MiB"],
  ["max-concurrent-streams", "count", "65536"],
  ["grpc-keepalive-min-time", "duration", "5s"],
  ["grpc-keepalive-interval", "duration", "2h"],
  ["grpc-keepalive-timeout", "duration", "20s"],
  ["socket-reuse-port", "switch", "false", "Set SO_REUSEPORT on listeners", "always disabled"],
  ["socket-reuse-address", "switch", "false", "Set SO_REUSEADDR on listeners", "always enabled"],
  ["raft-read-timeout", "duration", "5s", "Read timeout of peer connections", "derived from the election timeout"],
  ["raft-write-timeout", "duration", "5s", "Write timeout of peer connections", "derived from the election timeout"],
  ["set-member-localaddr", "switch", "false", "Connect to peers from the advertised peer address", "the kernel selects the source address"],
  ["memory-mlock", "switch", "false", "Lock the database in memory", ownDatabase],
];

// biome-ignore format: one row per flag
const clustering: readonly Row[] = [
  ["initial-advertise-peer-urls", "urls", "http://localhost:2380"],
  ["initial-cluster", "text", "default=http://localhost:2380"],
  ["initial-cluster-state", ["new", "existing"], "new", "Use existing to join a running cluster after etcdctl member add"],
  ["initial-cluster-token", "text", "etcd-cluster"],
  ["advertise-client-urls", "urls", "http://localhost:2379"],
  ["discovery", "text", ""],
  ["discovery-fallback", ["exit", "proxy"], "proxy"],
  ["discovery-proxy", "text", "", "HTTP proxy for the discovery service", "the service is contacted directly"],
  ["discovery-token", "text", ""],
  ["discovery-endpoints", "text", ""],
  ["discovery-cacert", "text", ""],
  ["discovery-cert", "text", ""],
  ["discovery-key", "text", ""],
  ["discovery-insecure-skip-tls-verify", "switch", "false"],
  ["discovery-insecure-transport", "switch", "true", "Allow plain HTTP to the discovery endpoints", "the URL scheme selects the transport"],
  ["discovery-user", "text", ""],
  ["discovery-password", "text", ""],
  ["discovery-dial-timeout", "duration", "2s", "Timeout for connecting to the discovery endpoints", "connections are retried"],
  ["discovery-request-timeout", "duration", "5s", "Timeout for discovery requests", "always 7 seconds"],
  ["discovery-keepalive-time", "duration", "2s", "Idle time after which the discovery endpoints are pinged", "they are polled every second"],
  ["discovery-keepalive-timeout", "duration", "6s", "Time to wait for a ping response from the discovery endpoints", "always 7 seconds"],
  ["discovery-srv", "text", ""],
  ["discovery-srv-name", "text", ""],
  ["strict-reconfig-check", "switch", "true"],
  ["max-learners", "number", "1"],
  ["pre-vote", "switch", "true", "Run a pre-vote before each election", "always enabled"],
  ["auto-compaction-mode", "text", "periodic"],
  ["auto-compaction-retention", "text", "0"],
  ["enable-v2", "switch", "true"],
  ["v2-deprecation", "text", "not-yet", "Deprecation stage of the v2 store", "the v2 and v3 APIs share one store"],
  ["enable-v2v3", "text", "", "Key prefix for serving the v2 API from the v3 store", "always enabled, without a prefix"],
  ["force-new-cluster", "switch", "false"],
  ["unsafe-no-fsync", "switch", "false", "Skip fsync on writes", "writes are always synced"],
];

// biome-ignore format: one row per flag
const security: readonly Row[] = [
  ["cert-file", "text", ""],
  ["key-file", "text", ""],
  ["client-cert-file", "text", ""],
  ["client-key-file", "text", ""],
  ["client-cert-auth", "switch", "false"],
  ["client-crl-file", "text", ""],
  ["client-cert-allowed-cn", "text", ""],
  ["client-cert-allowed-hostname", "text", ""],
  ["trusted-ca-file", "text", ""],
  ["auto-tls", "switch", "false"],
  ["peer-cert-file", "text", ""],
  ["peer-key-file", "text", ""],
  ["peer-client-cert-file", "text", ""],
  ["peer-client-key-file", "text", ""],
  ["peer-client-cert-auth", "switch", "false"],
  ["peer-trusted-ca-file", "text", ""],
  ["peer-cert-allowed-cn", "text", ""],
  ["peer-cert-allowed-hostname", "text", ""],
  ["peer-crl-file", "text", ""],
  ["peer-auto-tls", "switch", "false"],
  ["peer-skip-client-san-verification", "switch", "false"],
  ["self-signed-cert-validity", "count", "1"],
  ["cipher-suites", "text", ""],
  ["tls-min-version", "text", "TLS1.2", "Minimum TLS version: TLS1.2 or TLS1.3"],
  ["tls-max-version", "text", "TLS1.3", "Maximum TLS version: TLS1.2 or TLS1.3"],
  ["cors", "text", ""],
  ["host-whitelist", "text", "*"],
];

// biome-ignore format: one row per flag
const auth: readonly Row[] = [
  ["auth-token", "text", "simple"],
  ["auth-token-ttl", "count", "300"],
  ["bcrypt-cost", "count", "10"],
];

// biome-ignore format: one row per flag
const monitoring: readonly Row[] = [
  ["metrics", "text", "basic"],
  ["listen-metrics-urls", "urls", ""],
  ["enable-pprof", "switch", "false", "Serve Go profiling data", "Go profiling is not available"],
  ["warning-apply-duration", "duration", "100ms", "Apply time above which a warning is logged", "use the metrics instead"],
  ["warning-unary-request-duration", "duration", "300ms", "Request time above which a warning is logged", "use the metrics instead"],
  ["enable-distributed-tracing", "switch", "false", "Export OpenTelemetry traces", noTracing],
  ["distributed-tracing-address", "text", "", "Address of the trace collector", noTracing],
  ["distributed-tracing-service-name", "text", "", "Service name in traces", noTracing],
  ["distributed-tracing-instance-id", "text", "", "Instance ID in traces", noTracing],
  ["distributed-tracing-sampling-rate", "number", "0", "Sampling rate of traces", noTracing],
];

// biome-ignore format: one row per flag
const logging: readonly Row[] = [
  ["log-level", "text", "info", "Minimum severity of log messages: debug, info, warn, error, panic or fatal"],
  ["log-outputs", "text", "default"],
  ["log-format", ["json", "console", ""], "json", "Log format: json, or console for plain text"],
  ["logger", ["zap", "capnslog", ""], "zap", "Logging library", "logs always use zap's format"],
  ["debug", "switch", "false", "Equivalent to --log-level=debug"],
  ["log-package-levels", "text", "", "Log levels of individual packages", "--log-level applies to all messages"],
  ["enable-log-rotation", "switch", "false", "Rotate log files", "use logrotate with copytruncate"],
  ["log-rotation-config-json", "text", "", "Log rotation settings, as JSON", "use logrotate with copytruncate"],
];

// biome-ignore format: one row per flag
const integrity: readonly Row[] = [
  ["initial-corrupt-check", "switch", "false"],
  ["corrupt-check-time", "duration", "0s"],
  ["compact-hash-check-enabled", "switch", "false"],
  ["compact-hash-check-time", "duration", "1m"],
  ["compaction-batch-limit", "number", "1000", "Number of revisions deleted in one compaction batch", "compaction runs in time slices"],
  ["compaction-sleep-interval", "duration", "10ms", "Pause between compaction batches", "compaction runs in time slices"],
  ["watch-progress-notify-interval", "duration", "10m"],
  ["enable-lease-checkpoint", "switch", "false", "Preserve the remaining TTL of leases across leader changes", "always enabled"],
  ["enable-lease-checkpoint-persist", "switch", "false", "Preserve the remaining TTL of leases across restarts", "always enabled"],
  ["downgrade-check-time", "duration", "5s", "Time between checks of a downgrade's progress", "downgrades are not supported"],
  ["txn-mode-write-with-shared-buffer", "switch", "true", "Use a shared read buffer in write transactions", ownDatabase],
  ["bootstrap-defrag-threshold-megabytes", "count", "0", "Reclaimable space that triggers defragmentation at startup, in megabytes", ownDatabase],
  ["stop-grpc-service-on-defrag", "switch", "false", "Stop serving gRPC during defragmentation", "requests are always served"],
  ["feature-gates", "text", "", "Comma-separated NAME=BOOL pairs; only InitialCorruptCheck and CompactHashCheck have an effect"],
];

// biome-ignore format: one row per flag
const others: readonly Row[] = [
  ["config-file", "text", "", "Path to a YAML configuration file; other flags and environment variables are then ignored"],
  ["enable-grpc-gateway", "switch", "true"],
  ["proxy", ["off", "readonly", "on"], "off", "Mode of the v2 proxy; only off is supported"],
  ["proxy-failure-wait", "count", "5000", "Time before the v2 proxy retries a failed endpoint, in milliseconds", noProxy],
  ["proxy-refresh-interval", "count", "30000", "Time between the v2 proxy's endpoint refreshes, in milliseconds", noProxy],
  ["proxy-dial-timeout", "count", "1000", "Connection timeout of the v2 proxy, in milliseconds", noProxy],
  ["proxy-write-timeout", "count", "5000", "Write timeout of the v2 proxy, in milliseconds", noProxy],
  ["proxy-read-timeout", "count", "0", "Read timeout of the v2 proxy, in milliseconds", noProxy],
  ["version", "switch", "false", "Print the version"],
  ["help", "switch", "false", "Show this help"],
];

export const flagGroups: FlagGroups = groupsOf({
  Member: member,
  Clustering: clustering,
  Security: security,
  Auth: auth,
  Monitoring: monitoring,
  Logging: logging,
  "Integrity and tuning": integrity,
  Other: others,
});

/** Flags of etcd 0.4 that etcd still accepts and ignores. The help omits them. */
const obsolete: readonly DocumentedFlag[] = [
  ...["cluster-active-size", "cluster-remove-delay", "cluster-sync-interval", "config", "force"],
  ...["max-result-buffer", "max-retry-attempts", "peer-heartbeat-interval", "peer-election-timeout"],
  ...["retry-interval", "snapshot", "v", "vv"],
].map((name) => flagOf([name, "ignored", "", "", "etcd ignores it too"]));

export const etcdFlags: ReadonlyMap<string, DocumentedFlag> = new Map(
  [...flagGroups.values(), obsolete].flat().map((flag) => [flag.name, flag]),
);

const aliases: ReadonlyMap<string, string> = new Map([
  ["h", "help"],
  ["log-output", "log-outputs"],
  ["snapshot-catch-up-entries", "snapshot-catchup-entries"],
]);

/** By its name or an older one: up to 3.6 many began with `experimental-`. */
export function flagNamed(name: string): DocumentedFlag | undefined {
  const plain = name.replace(/^experimental-/, "");
  return etcdFlags.get(aliases.get(plain) ?? plain);
}

/** For reading a command line. */
export const etcdGoFlags: GoFlags = { find: flagNamed, names: [...etcdFlags.keys()] };
