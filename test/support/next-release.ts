/** Makes other releases from the built executable, by replacing texts in a copy with others of the same length. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";

const root = resolve(import.meta.dirname, "../..");

export const builtVersion: string = JSON.parse(readFileSync(`${root}/package.json`, "utf8")).version;
export const nextVersion: string = builtVersion.replace(/^\d/, "9");

const faults = {
  /** `agent run --data-dir` fails, as argosy.service calls it. */
  exits: ["data-dir", "data-dix"],
  /** A worker runs, but the leader does not hear from it. */
  "never-rejoins": ["/self/check-in", "/self/check-ix"],
} as const;

/** Writes an executable of version `nextVersion` to `path`, and returns that version. It passes `agent version` despite a `fault`. */
export function writeNextRelease(path: string, fault?: keyof typeof faults): string {
  const bytes = readFileSync(`${root}/dist/agent`);
  // The bare number also occurs in unrelated strings, such as the CNI versions.
  const versions = [builtVersion, nextVersion].map((version) => `argosy-build ${version}`);
  for (const [from, to] of [versions, ...(fault ? [faults[fault]] : [])]) {
    let at = bytes.indexOf(from);
    assert(at >= 0 && from.length === to.length, `cannot replace ${from} in dist/agent`);
    for (; at >= 0; at = bytes.indexOf(from, at + from.length)) bytes.write(to, at);
  }
  writeFileSync(path, bytes, { mode: 0o755 });
  return nextVersion;
}
