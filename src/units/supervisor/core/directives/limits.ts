/** `LimitNOFILE=` and its kin: soft and hard limit in the kernel's own unit of each. */
import { parseTimeSpan } from "./time-span.ts";
import { parseSize } from "./values.ts";

type Reader = (text: string) => number | undefined;

const count: Reader = (text) => (/^\d+$/.test(text) ? Number(text) : undefined);

/** Whole seconds, rounded up. */
const seconds: Reader = (text) => {
  const ms = parseTimeSpan(text);
  return ms === undefined ? undefined : Math.ceil(ms / 1000);
};

/** A bare number is microseconds here, not seconds. */
const microseconds: Reader = (text) => {
  const ms = count(text) === undefined ? parseTimeSpan(text) : Number(text) / 1000;
  return ms === undefined ? undefined : Math.floor(ms * 1000);
};

/** `+5` and `-5` are nice levels; a bare number is the kernel's 20 - level. */
const niceLevel: Reader = (text) => {
  const level = /^[+-]\d+$/.test(text) ? Number(text) : undefined;
  if (level !== undefined) return level >= -20 && level < 20 ? 20 - level : undefined;
  const raw = count(text);
  return raw !== undefined && raw <= 40 ? raw : undefined;
};

/** `resource` is the number of RLIMIT_* (getrlimit(2)). */
export const limitKinds = {
  CPU: { resource: 0, read: seconds },
  FSIZE: { resource: 1, read: parseSize },
  DATA: { resource: 2, read: parseSize },
  STACK: { resource: 3, read: parseSize },
  CORE: { resource: 4, read: parseSize },
  RSS: { resource: 5, read: parseSize },
  NPROC: { resource: 6, read: count },
  NOFILE: { resource: 7, read: count },
  MEMLOCK: { resource: 8, read: parseSize },
  AS: { resource: 9, read: parseSize },
  LOCKS: { resource: 10, read: count },
  SIGPENDING: { resource: 11, read: count },
  MSGQUEUE: { resource: 12, read: parseSize },
  NICE: { resource: 13, read: niceLevel },
  RTPRIO: { resource: 14, read: count },
  RTTIME: { resource: 15, read: microseconds },
} as const;

export type LimitName = keyof typeof limitKinds;

/** A resource limit in the kernel's own unit of it (seconds, bytes, microseconds, a count); null is infinity. */
export interface ResourceLimit {
  readonly name: LimitName;
  readonly soft: number | null;
  readonly hard: number | null;
}

export const limitNames = Object.keys(limitKinds) as readonly LimitName[];

/** `soft:hard`, or one value for both. Undefined if malformed, or if the soft limit is the higher one. */
export function parseLimit(name: LimitName, text: string): ResourceLimit | undefined {
  const [softText, hardText = softText] = text.split(/:(.*)/s, 2) as [string, string?];
  const soft = readOne(name, softText);
  const hard = readOne(name, hardText);
  if (soft === undefined || hard === undefined || soft > hard) return undefined;
  return { name, soft: orNull(soft), hard: orNull(hard) };
}

function readOne(name: LimitName, text: string): number | undefined {
  return text === "infinity" ? Number.POSITIVE_INFINITY : limitKinds[name].read(text);
}

function orNull(limit: number): number | null {
  return limit === Number.POSITIVE_INFINITY ? null : limit;
}
