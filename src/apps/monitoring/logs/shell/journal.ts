/**
 * Reads the journal. A scan returns the newest entries after the cursor, and `journalctl --follow` continues from there. That expands a
 * unit pattern only once and cannot skip a flood, so it is replaced after another scan if the units change or its output is too much.
 */

import { existsSync } from "node:fs";
import type { Clock } from "../../../../base/ports.ts";
import type { Steps } from "../../../../base/steps.ts";
import { runSliced } from "../../../../base/time-slice.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import { CommandError } from "../../../../host/command/errors.ts";
import {
  type JournalEntry,
  journalFields,
  journalPattern,
  linesOf,
  parseJournalEntry,
} from "../core/journal-entry.ts";
import { ExportParser } from "../core/journal-export.ts";
import { journalBehindWarning, journalWaitMs, type LogLine, type LogQuery } from "../core/records.ts";
import type { LogTarget } from "../core/target.ts";
import { JournalFollower } from "./journal-follower.ts";
import type { LogBatch, LogReader, ReadLimits } from "./ports.ts";

export interface JournalModules {
  readonly commands: Pick<Commands, "run" | "start">;
  readonly isHostUnit: (unit: string) => boolean;
  readonly clock: Clock;
}

interface Scan extends LogBatch {
  readonly newest: JournalEntry | null;
  /** The entries that were read for the first time, including those that are left out. */
  readonly entries: number;
}

const timeoutMs = 30_000;
/** ENODATA, for a pattern that matches no unit. */
const noUnit = "No data available";
/** Room for the entries of a few starts and stops. */
const spareEntries = 100;
/** An entry has the time at which journald stored it, so a log whose newest entry is older than this has no queue. */
const activeMs = 10_000;
/** After a longer pause between reads, a unit may have come and gone unseen. */
const pauseMsMax = 2000;

export class JournalReader implements LogReader {
  readonly #target: LogTarget;
  readonly #modules: JournalModules;
  readonly #system: boolean;
  #since: number;
  /** Of the newest entry that was read. Several entries can have the same time. */
  #cursor: string | null = null;
  #following: { readonly units: string; readonly follower: JournalFollower | null; readAt: number } | null =
    null;

  constructor(
    {
      target,
      since,
      system,
    }: { readonly target: LogTarget; readonly since: number; readonly system: boolean },
    modules: JournalModules,
  ) {
    this.#target = target;
    this.#since = since;
    this.#system = system;
    this.#modules = modules;
  }

  async read(limits: ReadLimits): Promise<LogBatch> {
    const followed = this.#takeFollowed(limits);
    let scan = await (followed === null ? this.#scan(limits) : this.#read(followed, limits));
    let isBehind = false;
    if (limits.waits && scan.newest && this.#modules.clock.wallMs() - scan.newest.time < activeMs) {
      isBehind = !(await this.#sync());
      scan = await this.#scan(limits);
    }
    const { lines, isCut, newest } = scan;
    if (newest) [this.#cursor, this.#since] = [newest.cursor, newest.time];
    if (followed === null) await this.#follow(limits);
    else if (isCut) this.#following?.follower?.stop();
    return { lines, isCut, ...(isBehind && { isBehind }) };
  }

  async *search({ until, grep }: LogQuery, signal: AbortSignal): AsyncGenerator<readonly LogLine[]> {
    const isRecent = until === undefined || this.#modules.clock.wallMs() - until < activeMs;
    const isBehind = isRecent && !(await this.#sync());
    const flags = [...this.#selection("export"), ...this.#sinceFlags()];
    if (until !== undefined) flags.push(`--until=@${((until + 1) / 1000).toFixed(6)}`);
    const filter = grep ? [`--grep=${journalPattern(grep)}`, "--case-sensitive=false"] : [];
    let problem = yield* this.#stream([...flags, ...filter], signal);
    // PCRE2 is optional for systemd.
    if (grep && /pattern matching|pcre/i.test(problem)) problem = yield* this.#stream(flags, signal);
    if (problem !== "") throw unavailable(`journalctl failed: ${problem.slice(0, 200)}`);
    if (isBehind) throw unavailable(journalBehindWarning);
  }

  /** Returns why journalctl has failed, or an empty string. Its exit status is 1 also if nothing matches. */
  async *#stream(flags: readonly string[], signal: AbortSignal): AsyncGenerator<readonly LogLine[], string> {
    const stop = new AbortController();
    const program = await this.#modules.commands.start("journalctl", flags, {
      signal: AbortSignal.any([signal, stop.signal]),
    });
    const isOwn = this.#ownUnits();
    const parser = new ExportParser();
    try {
      for await (const chunk of program.stdout) {
        const lines: LogLine[] = [];
        for (const fields of parser.push(chunk))
          for (const line of linesOf(fields, this.#target, this.#system))
            if (isOwn(line.unit)) lines.push(line);
        yield lines;
      }
      const { status, errors } = await program.ended;
      if (status === null) return "it was killed";
      return status === 0 || errors.includes(noUnit) ? "" : errors.trim();
    } finally {
      stop.abort();
    }
  }

  /** Tells the cluster's units from the host's own. */
  #ownUnits(): (unit: string) => boolean {
    const known = new Map<string, boolean>();
    return (unit) => {
      if (!known.has(unit)) known.set(unit, !this.#modules.isHostUnit(unit));
      return known.get(unit)!;
    };
  }

  /** Null if a scan is needed. */
  #takeFollowed({ follows }: ReadLimits): string | null {
    const following = this.#following;
    if (!following) return null;
    const now = this.#modules.clock.now();
    const isCurrent = following.units === follows?.units.join() && now - following.readAt < pauseMsMax;
    following.readAt = now;
    const output = isCurrent ? (following.follower ? following.follower.take() : "") : null;
    if (output !== null) return output;
    following.follower?.stop();
    this.#following = null;
    return null;
  }

  async #follow({ follows, bytes }: ReadLimits): Promise<void> {
    if (!follows) return;
    const { units, signal } = follows;
    const { commands, clock } = this.#modules;
    // journalctl fails if it finds no unit to follow.
    const follower = units.length > 0 || this.#cursor !== null ? new JournalFollower() : null;
    const flags = [
      ...this.#selection(),
      ...units.map((unit) => `--unit=${unit}`),
      "--no-tail",
      ...(this.#cursor === null ? this.#sinceFlags() : [`--after-cursor=${this.#cursor}`]),
    ];
    this.#following = { units: units.join(), follower, readAt: clock.now() };
    await follower?.start({ flags, charactersMax: 2 * bytes, signal }, commands);
  }

  #selection(format: "json" | "export" = "json"): string[] {
    const target = this.#target;
    return [
      ...["--quiet", "--all", `--output=${format}`, `--output-fields=${journalFields.join()}`],
      `--unit=${"unit" in target ? target.unit : `${"project" in target ? `*.${target.project}` : target.service}@[0-9]*.service`}`,
    ];
  }

  #sinceFlags(): string[] {
    return this.#since > 0 ? [`--since=@${(this.#since / 1000).toFixed(6)}`] : [];
  }

  #read(output: string, { lines }: ReadLimits): Promise<Scan> {
    return runSliced(this.#parse(output, lines), 4, this.#modules.clock);
  }

  /** journalctl cannot exclude entries, so it is run again for more if too many were left out. */
  async #scan(limits: ReadLimits): Promise<Scan> {
    for (let count = limits.lines + spareEntries; ; count *= 8) {
      const output = await this.#newestEntries(count, limits.bytes);
      const scan = await this.#read(output, limits);
      if (scan.isCut || scan.entries !== count || limits.lines === 0) return scan;
    }
  }

  /** journald responds once it has no more input. False if that takes too long. */
  async #sync(): Promise<boolean> {
    try {
      await this.#modules.commands.run("journalctl", ["--sync"], { timeoutMs: journalWaitMs });
      return true;
    } catch (error) {
      if (error instanceof CommandError && error.code === "command.timeout") return false;
      throw error;
    }
  }

  async #newestEntries(count: number, textBytes: number): Promise<string> {
    const flags = [...this.#selection(), "--reverse", `--lines=${count}`, ...this.#sinceFlags()];
    // The output is newest first, so the size limit drops the oldest entries. JSON about doubles their size.
    const bytes = 2 * textBytes;
    const script = `journalctl "$@" | head -c ${bytes}`;
    const { output, errors } = await this.#modules.commands.run("sh", ["-c", script, "sh", ...flags], {
      timeoutMs,
    });
    if (output === "" && errors !== "" && !errors.includes(noUnit))
      throw unavailable(`journalctl failed: ${errors.trim().slice(0, 200)}`);
    return output;
  }

  *#parse(output: string, limit: number): Steps<Scan> {
    let newest: JournalEntry | null = null;
    let entries = 0;
    const isOwn = this.#ownUnits();
    const lines: LogLine[] = [];
    let isCut = output !== "" && !output.endsWith("\n");
    for (const json of output.split("\n")) {
      yield;
      const entry = parseJournalEntry(json, this.#target, this.#system);
      if (entry === null) continue;
      if (entry.cursor === this.#cursor) return { lines: lines.reverse(), isCut: false, newest, entries };
      newest ??= entry;
      entries++;
      const unit = entry.lines[0]?.unit;
      if (unit === undefined) continue;
      if (isOwn(unit)) lines.push(...entry.lines.toReversed());
      if (lines.length > limit) {
        isCut = true;
        break;
      }
    }
    return { lines: lines.slice(0, limit).reverse(), isCut, newest, entries };
  }
}

/** systemd prefers these to the agent's unit files (systemd.unit(5)). */
const overridingDirectories = ["/etc/systemd/system", "/run/systemd/transient"];
const vendorDirectories = [
  "/run/systemd/generator",
  "/usr/local/lib/systemd/system",
  "/usr/lib/systemd/system",
  "/lib/systemd/system",
];

/**
 * True if the journal has the host's own unit under this name. Submitting a unit named ssh.service, or a service named user, must
 * not reveal such a log. `isLoaded`: the agent has loaded a unit of this name.
 */
export function isHostUnit(
  unit: string,
  isLoaded: boolean,
  exists: (path: string) => boolean = existsSync,
): boolean {
  const files = [unit, unit.replace(/@.*\./, "@.")];
  const directories = isLoaded ? overridingDirectories : [...overridingDirectories, ...vendorDirectories];
  return directories.some((directory) => files.some((file) => exists(`${directory}/${file}`)));
}
