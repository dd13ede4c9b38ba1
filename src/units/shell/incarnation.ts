/**
 * What tells two hosts with one machine id apart (a cloned image is the usual cause): a random text, made once per boot and
 * data directory. It is kept with the kernel's boot id, so an agent that restarts on the same host and boot is the same, and with
 * its predecessor, so that a host that has booted again is known.
 */
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readOrNull } from "../../host/read-file.ts";
import { syncPathBlocking } from "../../host/sync-directory.ts";

const bootIdPath = "/proc/sys/kernel/random/boot_id";

export interface Incarnation {
  readonly incarnation: string;
  /** That of the boot before; absent after the first one. */
  readonly formerly?: string;
}

/** Reads or makes the incarnation in `directory`. Call it when the directory is this process's. Throws file errors. */
export function incarnationOf(
  directory: string,
  bootId: string = readFileSync(bootIdPath, "utf8").trim(),
): Incarnation {
  const path = join(directory, "incarnation");
  const [kept, boot, before] = (readOrNull(path) ?? "").trim().split(/\s+/);
  if (kept && boot === bootId) return named(kept, before);
  const made = randomBytes(16).toString("hex");
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  writeFileSync(`${path}.new`, `${made} ${bootId} ${kept ?? ""}\n`, { mode: 0o600, flush: true });
  renameSync(`${path}.new`, path);
  syncPathBlocking(directory);
  return named(made, kept);
}

function named(incarnation: string, formerly: string | undefined): Incarnation {
  return formerly ? { incarnation, formerly } : { incarnation };
}
