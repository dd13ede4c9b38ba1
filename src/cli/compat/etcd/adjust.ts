/**
 * etcd checks few of its values: it replaces some with a default and uses the rest as given, however extreme. `agent run` rejects such values. So that
 * a member starts wherever etcd did, they are replaced here by the value that etcd would use, or by the nearest supported one.
 */

import { durationOf } from "../../../base/duration.ts";
import type { RunFlags } from "../../../config/config.ts";
import { requestBytesCeiling } from "../../../config/limits.ts";
import { failure } from "../../errors.ts";

/** The value to use, or undefined for the default. */
type Rule = (value: string, given: RunFlags) => string | undefined;

const dayMs = 86_400_000;
const longestMs = 10_000 * 3_600_000;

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
  "snapshot-count": integer(0, 100_000_000),
  "heartbeat-interval": integer(10, 10_000),
  "election-timeout": integer(50, 50_000),
  "quota-backend-bytes": integer(-1, Number.MAX_SAFE_INTEGER),
  "max-txn-ops": integer(1, 1_000_000),
  "max-request-bytes": zeroIsDefault(integer(1, requestBytesCeiling)),
  "max-concurrent-streams": (value) => (value === "0" ? undefined : value),
  "max-learners": integer(0, 100),
  "grpc-keepalive-min-time": duration(0, dayMs),
  "grpc-keepalive-interval": duration(1000, dayMs),
  "grpc-keepalive-timeout": duration(1000, dayMs),
  "watch-progress-notify-interval": zeroIsDefault(duration(100, dayMs)),
  "corrupt-check-time": duration(1, longestMs),
  "compact-hash-check-time": duration(1, longestMs),
  "auto-compaction-retention": retention,
  "self-signed-cert-validity": integer(1, 100),
  "auth-token": token,
  "auth-token-ttl": zeroIsDefault(integer(1, 31_536_000)),
  "bcrypt-cost": (value) => (Number(value) >= 4 && Number(value) <= 31 ? value : undefined),
  metrics: (value) => (value === "extensive" ? value : "basic"),
  "host-whitelist": list,
  "log-outputs": list,
};

export interface Adjusted {
  readonly flags: RunFlags;
  /** The value in use, for each flag whose value was replaced. */
  readonly replaced: Readonly<Record<string, string>>;
}

/** Throws CliError `cli.failed` for timeouts that etcd rejects. */
export function adjust(given: RunFlags): Adjusted {
  checkTimeouts(Number(given["heartbeat-interval"] ?? 100), Number(given["election-timeout"] ?? 1000));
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
    throw failure(`--election-timeout: ${electionMs} ms is too long; give 50000 at most`);
  if (electionMs < 5 * heartbeatMs)
    throw failure(
      `--election-timeout: ${electionMs} ms is less than 5 heartbeat intervals (${heartbeatMs} ms each)`,
    );
}
