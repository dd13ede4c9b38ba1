/** `LimitNOFILE=` and its kin: soft and hard limit in the kernel's own unit of each. */
import type { LimitName, ResourceLimit } from "./exec-settings.ts";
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

const readers: Readonly<Record<LimitName, Reader>> = {
  CPU: seconds,
  FSIZE: parseSize,
  DATA: parseSize,
  STACK: parseSize,
  CORE: parseSize,
  RSS: parseSize,
  NOFILE: count,
  AS: parseSize,
  NPROC: count,
  MEMLOCK: parseSize,
  LOCKS: count,
  SIGPENDING: count,
  MSGQUEUE: parseSize,
  NICE: niceLevel,
  RTPRIO: count,
  RTTIME: microseconds,
};

export const limitNames = Object.keys(readers) as readonly LimitName[];

/** `soft:hard`, or one value for both. Undefined if malformed, or if the soft limit is the higher one. */
export function parseLimit(name: LimitName, text: string): ResourceLimit | undefined {
  const [softText, hardText = softText] = text.split(/:(.*)/s, 2) as [string, string?];
  const soft = readOne(name, softText);
  const hard = readOne(name, hardText);
  if (soft === undefined || hard === undefined || soft > hard) return undefined;
  return { name, soft: orNull(soft), hard: orNull(hard) };
}

function readOne(name: LimitName, text: string): number | undefined {
  return text === "infinity" ? Number.POSITIVE_INFINITY : readers[name](text);
}

function orNull(limit: number): number | null {
  return limit === Number.POSITIVE_INFINITY ? null : limit;
}
