/** Values that several formats write in the same way. Ranges are checked later, by validation. */

import { parseSize } from "../../../base/size-text.ts";
import { parseFiniteSpan } from "../../../units/supervisor/core/directives/time-span.ts";
import { parseBoolean } from "../../../units/supervisor/core/directives/values.ts";
import { splitWords } from "../../../units/supervisor/core/directives/words.ts";
import type { VolumeSpec } from "../model/spec.ts";
import type { ItemAt, SpecFields, SpecPath, SpecWriter } from "./draft.ts";
import { reject } from "./problems.ts";

/** Translates the value of one key. */
export type KeyReader = (value: string, spec: SpecWriter) => void;

export function sets<Path extends SpecPath>(
  field: Path,
  parse: (text: string) => SpecFields[Path],
): KeyReader {
  return (value, spec) => spec.set(field, parse(value));
}

export function adds<Path extends SpecPath>(field: Path, parse: (text: string) => ItemAt<Path>): KeyReader {
  return (value, spec) => spec.add(field, parse(value));
}

export function expected(description: string, text: string): never {
  reject(`expected ${description}, found "${text.slice(0, 80)}"`);
}

export function verbatim(text: string): string {
  return text;
}

export function wholeNumber(text: string): number {
  return /^\d{1,15}$/.test(text) ? Number(text) : expected("a whole number", text);
}

export function boolean(text: string): boolean {
  return parseBoolean(text) ?? expected("true or false", text);
}

export function choice<Word extends string>(...words: Word[]): (text: string) => Word {
  return (text) => words.find((word) => word === text) ?? expected(words.join(" or "), text);
}

/** Milliseconds. systemd's syntax includes the durations that Compose and podman accept. */
export function duration(text: string): number {
  return Math.round(parseFiniteSpan(text) ?? expected("a duration such as 30s or 1m30s", text));
}

export function bytes(text: string): number {
  return parseSize(text) ?? expected("a size such as 256M or 2G", text);
}

export function cpuMillis(text: string): number {
  const [, count, unit] = /^(\d*\.?\d+)([m%]?)$/.exec(text) ?? [];
  if (count === undefined) expected("a number of CPUs such as 0.5, 500m or 50%", text);
  return Math.round(Number(count) * (unit === "m" ? 1 : unit === "%" ? 10 : 1000));
}

/** Split with systemd's quotes and escapes. */
export function words(text: string): string[] {
  return splitWords(text, "c") ?? reject("a quote is not closed");
}

/** In Compose and Quadlet, a limit reserves nothing, and 0 means no limit. */
function limit(field: "cpuMillis" | "memoryBytes", parse: (text: string) => number): KeyReader {
  return (text, spec) => {
    if (parse(text) === 0) return;
    spec.set(field, parse(text));
    spec.set("limitsOnly", true);
  };
}

export const cpuLimit: KeyReader = limit("cpuMillis", cpuMillis);
export const memoryLimit: KeyReader = limit("memoryBytes", bytes);

/** `SOURCE:TARGET[:OPTIONS]`, where the options are `ro`, `rw`, `z`, `Z`, `sharing=KIND` and `from=SERVICE`. */
export function volume(text: string): VolumeSpec {
  const [source = "", target, options = "rw", ...more] = text.split(":");
  if (target === undefined) reject(`the anonymous volume "${text}" is not supported; write NAME:PATH`);
  if (more.length > 0) expected("SOURCE:PATH or SOURCE:PATH:ro", text);
  const flags = options.split(",");
  const unknown = flags.find((flag) => !/^(ro|rw|z|Z|(from|sharing)=.*)$/.test(flag));
  if (unknown !== undefined)
    reject(
      `the mount option "${unknown}" is not supported; only ro, rw, z, Z, sharing=KIND and from=SERVICE are`,
    );
  const owner = flags.findLast((flag) => flag.startsWith("from="))?.slice("from=".length);
  return {
    source: volumeSource(source),
    target,
    readOnly: flags.includes("ro"),
    ...(owner !== undefined && { owner }),
    ...sharingIn(flags),
    ...relabeling(source, flags),
  };
}

export const sharingKind: (text: string) => NonNullable<VolumeSpec["sharing"]> = choice(
  "shared",
  "per-replica",
);

/** The `sharing=` among the options of a mount. */
export function sharingIn(flags: readonly string[]): Pick<VolumeSpec, "sharing"> {
  return agreedSharing(...flags.flatMap((flag) => /^sharing=(.*)/.exec(flag)?.[1] ?? []).map(sharingKind));
}

export function agreedSharing(...given: VolumeSpec["sharing"][]): Pick<VolumeSpec, "sharing"> {
  const [sharing, other] = new Set(given.filter(Boolean));
  if (other) reject("the volume is set to both shared and per-replica; remove one of the settings");
  return sharing ? { sharing } : {};
}

/** A named volume is always relabeled as shared, because its next replica is another container. */
export function relabeling(source: string, flags: readonly string[]): Pick<VolumeSpec, "relabel"> {
  const [isShared, isPrivate] = [flags.includes("z"), flags.includes("Z")];
  if (isShared && isPrivate) reject("the mount options z and Z cannot be used together; remove one");
  return source.startsWith("/") && (isShared || isPrivate)
    ? { relabel: isShared ? "shared" : "private" }
    : {};
}

function volumeSource(source: string): string {
  if (source.startsWith("/") || !/^[.~]|\//.test(source)) return source;
  reject(
    `the relative path "${source}" is not supported, because a replica can run on any host; use a named volume or an absolute path`,
  );
}

/** The file name of a secret, which may be written with its directory. */
export function secretTarget(text: string): string {
  const target = text.replace(/^\/run\/secrets\//, "");
  return target.includes("/") ? reject(`a secret must be a file in /run/secrets, not ${text}`) : target;
}
