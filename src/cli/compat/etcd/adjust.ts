/**
 * etcd checks few of its values: it replaces some with a default and uses the rest as given, however extreme. `agent run` rejects such values. So that
 * a member starts wherever etcd did, they are replaced here by the value that etcd would use, or by the nearest supported one.
 */

import { type FlagName, flagTable, longDurations, read } from "../../../agent/config/flags.ts";
import { durationOf } from "../../../base/duration.ts";
import { failure } from "../../errors.ts";

/** The flags of `etcd` by name, as text. */
export type EtcdValues = Readonly<Record<string, string | undefined>>;

/** The value to use, or undefined for the default. */
type Rule = (value: string, given: EtcdValues) => string | undefined;

const [, longestMs] = longDurations;

function integer(min: number, max: number): Rule {
  return (value) => String(Math.min(Math.max(Number(value), min), max));
}

/** A negative duration counts as zero, which each flag gives its own meaning. */
function duration(minMs: number, maxMs: number): Rule {
  return (value) => {
    const { ms, problem } = durationOf(value);
    if (problem !== undefined) return value;
    if (ms <= 0) return /^0(ms|s|m|h)$/.test(value) ? value : "0s";
    return ms < minMs || ms > maxMs ? `${Math.min(Math.max(ms, minMs), maxMs)}ms` : value;
  };
}

/** The nearest value within the range of the `agent run` flag of this name. */
function clamped(name: FlagName): Rule {
  const [{ type, range }] = flagTable[name];
  return (type === "duration" ? duration : integer)(...range!);
}

function zeroIsDefault(rule: Rule): Rule {
  return (value, given) => {
    const { ms, problem } = durationOf(value);
    return problem === undefined && ms <= 0 ? undefined : rule(value, given);
  };
}

/** etcd keeps empty names in a list, where they match nothing. */
const list: Rule = (value) =>
  value
    .split(",")
    .filter((name) => name.trim() !== "")
    .join() || undefined;

/** A bare number is decimal: hours or revisions. In revision mode etcd takes the nanoseconds of a duration for revisions. */
const retention: Rule = (value, given) => {
  const isRevision = given["auto-compaction-mode"] === "revision";
  if (/^[+-]?\d+$/.test(value))
    return integer(0, isRevision ? Number.MAX_SAFE_INTEGER : longestMs / 3_600_000)(value, given);
  const { ms, problem } = durationOf(value);
  if (!isRevision || problem !== undefined) return duration(0, longestMs)(value, given);
  return integer(0, Number.MAX_SAFE_INTEGER)(String(Math.round(ms * 1e6)), given);
};

/** etcd ignores the options of simple tokens, and unknown options of JSON Web Tokens. */
const token: Rule = (value) => {
  const [type, ...options] = value.split(",");
  const isIgnored = (option: string): boolean =>
    /^[^=]*=[^=]*$/.test(option) &&
    (type === "simple" || !/^(pub-key|priv-key|sign-method|ttl)=./.test(option));
  return [type, ...options.filter((option) => !isIgnored(option))].join();
};

const rules: Readonly<Record<string, Rule>> = {
  "snapshot-count": clamped("snapshot-count"),
  "snapshot-catchup-entries": clamped("snapshot-catchup-entries"),
  "heartbeat-interval": clamped("heartbeat-interval"),
  "election-timeout": clamped("election-timeout"),
  "quota-backend-bytes": integer(-1, Number.MAX_SAFE_INTEGER),
  "max-txn-ops": clamped("max-txn-ops"),
  "max-request-bytes": zeroIsDefault(clamped("max-request-bytes")),
  "max-concurrent-streams": (value) => (value === "0" ? undefined : value),
  "max-learners": clamped("max-learners"),
  "grpc-keepalive-min-time": clamped("grpc-keepalive-min-time"),
  "grpc-keepalive-interval": clamped("grpc-keepalive-interval"),
  "grpc-keepalive-timeout": clamped("grpc-keepalive-timeout"),
  "watch-progress-notify-interval": zeroIsDefault(clamped("watch-progress-notify-interval")),
  "corrupt-check-time": duration(1, longestMs),
  "compact-hash-check-time": clamped("compact-hash-check-time"),
  "auto-compaction-retention": retention,
  "self-signed-cert-validity": clamped("self-signed-cert-validity"),
  "auth-token": token,
  "auth-token-ttl": zeroIsDefault(clamped("auth-token-ttl")),
  "bcrypt-cost": (value, given) => (clamped("bcrypt-cost")(value, given) === value ? value : undefined),
  metrics: (value) => (value === "extensive" ? value : "basic"),
  "host-whitelist": list,
  "log-outputs": list,
};

export interface Adjusted {
  readonly flags: EtcdValues;
  /** The value in use, for each flag whose value was replaced. */
  readonly replaced: Readonly<Record<string, string>>;
}

/** Throws CliError `cli.failed` for timeouts that etcd rejects. */
export function adjust(given: EtcdValues): Adjusted {
  checkTimeouts(
    Number(given["heartbeat-interval"] ?? read({}, "heartbeat-interval")),
    Number(given["election-timeout"] ?? read({}, "election-timeout")),
  );
  const flags: Record<string, string> = {};
  const replaced: Record<string, string> = {};
  for (const [name, value = ""] of Object.entries(given)) {
    const rule = rules[name];
    const used = rule ? rule(value, given) : value;
    if (used !== undefined) flags[name] = used;
    if (used !== value && !(value === "0" && used === "0s")) replaced[name] = used ?? "the default";
  }
  return { flags, replaced };
}

function checkTimeouts(heartbeatMs: number, electionMs: number): void {
  if (heartbeatMs === 0) throw failure("--heartbeat-interval: must be greater than 0");
  if (electionMs > 50_000)
    throw failure(`--election-timeout: ${electionMs} ms is too long; the maximum is 50000`);
  if (electionMs < 5 * heartbeatMs)
    throw failure(
      `--election-timeout: ${electionMs} ms is less than 5 heartbeat intervals (${heartbeatMs} ms each)`,
    );
}
