/**
 * Starts commands through the launcher and hears what becomes of them: also of those that an earlier agent has started. Keepers
 * write their records and ring one bell for all, a FIFO; what counts is the record, so that nothing is lost while nobody listens.
 */
import { randomInt } from "node:crypto";
import { closeSync, constants, existsSync, fstatSync, openSync, readSync, rmSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "../../../base/errors.ts";
import type { Logger } from "../../../base/ports.ts";
import { allPids, statOf, wordsOf } from "../../../host/processes/proc.ts";
import type { Watched } from "../../../host/readable-watch.ts";
import { bellBytes, type Launch, launchProgram } from "./launch.ts";
import { factBytes, type LaunchFact, readFacts } from "./launch-record.ts";
import type { Libc } from "./libc.ts";
import type { Pace } from "./pace.ts";
import type { ProgramRunner } from "./program-runner.ts";

/** Facts in their order. `empty` or `lost` is the last one; its record is kept until what was returned is done. */
export type LaunchWatcher = (facts: readonly LaunchFact[]) => void | Promise<void>;

interface Known {
  readonly record: number;
  readonly watcher: LaunchWatcher;
  read: number;
  /** Null: it has ended, or was not found. */
  keeper: number | "coming" | null;
  /** The watcher is hearing facts, and those that follow have to wait. */
  telling: boolean;
}

const keeperName = "argosy-keeper";
const recordFlags = constants.O_RDWR | constants.O_APPEND;
/** Rings that are read at once; a bell that was this full may have missed some. */
const ringsMax = 4096;

export interface LaunchesModules {
  readonly libc: Libc;
  readonly runner: ProgramRunner;
  readonly pace: Pace;
  readonly logger: Logger;
}

/** By it another process finds the launch: to be noted before the start. */
export function newLaunchId(): number {
  return randomInt(1, 2 ** 47);
}

export class Launches {
  readonly #directory: string;
  readonly #libc: Libc;
  readonly #logger: Logger;
  readonly #runner: ProgramRunner;
  readonly #pace: Pace;
  readonly #bell: number;
  readonly #bellWatch: Watched;
  readonly #nothing = openSync("/dev/null", "r");
  readonly #known = new Map<number, Known>();
  /** Also of those that have said that they leave: somebody must take their status. */
  readonly #keepers = new Set<Watched>();
  /** Keepers of an earlier process, looked for once. */
  #left: Promise<Map<number, number>> | null = null;
  readonly #starting = new Set<Promise<void>>();
  #closed = false;
  readonly #rings = Buffer.alloc(bellBytes * ringsMax);

  /** `directory` holds a launcher, a bell and the records. Throws file errors. */
  constructor(directory: string, { libc, logger, runner, pace }: LaunchesModules) {
    this.#directory = directory;
    this.#libc = libc;
    this.#logger = logger;
    this.#runner = runner;
    this.#pace = pace;
    // Open for writing, too: so it never ends, whoever comes and goes.
    this.#bell = openSync(join(directory, "bell"), constants.O_RDWR | constants.O_NONBLOCK);
    this.#bellWatch = libc.onReadable(this.#bell, () => this.#rung());
  }

  /** What is started goes on; nobody is told any more. */
  async close(): Promise<void> {
    this.#closed = true;
    // Their descriptors are in use until there is a process.
    await Promise.allSettled(this.#starting);
    this.#bellWatch.close();
    for (const watched of this.#keepers) watched.close();
    for (const { record } of this.#known.values()) closeSync(record);
    this.#known.clear();
    closeSync(this.#bell);
    closeSync(this.#nothing);
  }

  /** `label` is for people who look at processes. Rejects if there is no process; then the watcher hears nothing. */
  async start(launch: Launch, label: string, watcher: LaunchWatcher): Promise<void> {
    if (this.#closed)
      throw new Error("the agent is shutting down; the command will start after the agent restarts");
    const starting = this.#start(launch, label, watcher);
    this.#starting.add(starting);
    await starting.finally(() => this.#starting.delete(starting));
  }

  async #start(launch: Launch, label: string, watcher: LaunchWatcher): Promise<void> {
    const { id } = launch;
    const claim = { from: this.#unclaimed(id), to: this.#path(id) };
    const record = openSync(claim.from, recordFlags | constants.O_CREAT | constants.O_EXCL, 0o600);
    const known: Known = { record, watcher, read: 0, keeper: "coming", telling: false };
    this.#known.set(id, known);
    try {
      const program = launchProgram(launch, process.arch, claim);
      const descriptors = [this.#nothing, record, this.#bell] as const;
      const argv = [keeperName, String(id), label];
      this.#watch(id, known, await this.#runner.run(program, argv, descriptors, launch.sockets.descriptors));
    } catch (error) {
      this.#known.delete(id);
      closeSync(record);
      rmSync(claim.from, { force: true });
      throw error;
    }
  }

  /**
   * Goes on with launches of an earlier process: their watchers hear all facts from the beginning. Resolves with those that it had noted
   * and never begun: whoever begins them now has to give them new ids, since a process may still be on its way to the old one.
   */
  async adopt(watchers: ReadonlyMap<number, LaunchWatcher>): Promise<number[]> {
    const unbegun: number[] = [];
    for (const [id, watcher] of watchers) {
      rmSync(this.#unclaimed(id), { force: true });
      if (!existsSync(this.#path(id))) {
        unbegun.push(id);
        continue;
      }
      const record = openSync(this.#path(id), recordFlags);
      const keeper = await this.#findKeeper(id, record);
      const known: Known = { record, watcher, read: 0, keeper: null, telling: false };
      this.#known.set(id, known);
      if (keeper !== undefined) this.#watch(id, known, keeper);
      this.#read(id);
    }
    return unbegun;
  }

  /** Tells now what is written down of these launches, for whoever must not act on what was true before. */
  catchUp(ids: Iterable<number>): void {
    for (const id of [...ids]) this.#read(id);
  }

  /** Undefined if it has ended. */
  async #findKeeper(id: number, record: number): Promise<number | undefined> {
    this.#left ??= findKeepers();
    const keeper = (await this.#left).get(id);
    if (keeper !== undefined || isComplete(record)) return keeper;
    // It was killed, or has begun since we looked.
    this.#left = findKeepers();
    return (await this.#left).get(id);
  }

  /** Keepers of these launches: every process of a launch descends from its keeper. */
  keepersOf(ids: Iterable<number>): number[] {
    const keepers = [...ids].map((id) => this.#known.get(id)?.keeper);
    return keepers.filter((keeper) => typeof keeper === "number");
  }

  /** To be called when all is adopted: removes records of launches that nobody knows any more. */
  async clean(): Promise<void> {
    this.#left = null;
    for (const name of await readdir(this.#directory))
      if (/^\d+/.test(name) && !this.#known.has(Number.parseInt(name, 10))) this.#remove(name);
  }

  /** Of the record while its keeper has not begun. */
  #unclaimed(id: number): string {
    return `${this.#path(id)}.new`;
  }

  #path(id: number): string {
    return join(this.#directory, String(id));
  }

  #remove(name: string): void {
    const path = join(this.#directory, name);
    rm(path, { force: true }).catch((error) => {
      this.#logger.warn({ path, problem: messageOf(error) }, "failed to remove launch record");
    });
  }

  #watch(id: number, known: Known, keeper: number): void {
    known.keeper = keeper;
    const watched = this.#libc.onEnd(keeper, () => {
      this.#keepers.delete(watched);
      known.keeper = null;
      this.#read(id);
    });
    this.#keepers.add(watched);
  }

  #rung(): void {
    let length: number;
    try {
      length = readSync(this.#bell, this.#rings, 0, this.#rings.length, null);
    } catch {
      return;
    }
    const ids = new Set<number>();
    for (let at = 0; at + bellBytes <= length; at += bellBytes)
      ids.add(Number(this.#rings.readBigUInt64LE(at)));
    for (const id of length === this.#rings.length ? [...this.#known.keys()] : ids)
      this.#pace.do(() => this.#read(id));
  }

  #read(id: number): void {
    const known = this.#known.get(id);
    if (!known || known.telling) return;
    const bytes = Buffer.alloc(factBytes * 64);
    const facts: LaunchFact[] = [];
    for (;;) {
      const length = readSync(known.record, bytes, 0, bytes.length, known.read);
      facts.push(...readFacts(bytes.subarray(0, length)));
      known.read += length - (length % factBytes);
      if (length < bytes.length) break;
    }
    const empty = facts.at(-1)?.type === "empty";
    if (!empty && known.keeper === null) facts.push({ type: "lost" });
    const over = empty || known.keeper === null;
    if (over) {
      this.#known.delete(id);
      closeSync(known.record);
    }
    known.telling = true;
    const told = facts.length > 0 ? known.watcher(facts) : undefined;
    known.telling = false;
    // Not before the watcher has noted the end: without a record the next agent would take it for one that never began.
    if (over) void Promise.resolve(told).then(() => this.#remove(String(id)));
  }
}

/** Whether the last fact says that no process is left. */
function isComplete(record: number): boolean {
  const last = Buffer.alloc(factBytes);
  const at = fstatSync(record).size - factBytes;
  return at >= 0 && readSync(record, last, 0, factBytes, at) > 0 && readFacts(last)[0]?.type === "empty";
}

/**
 * Keepers that run, by the id of their launch. Their loggers, and commands that have not executed yet, are forks of them with the same
 * words: the former lead no session, the latter have the keeper as their parent.
 */
async function findKeepers(): Promise<Map<number, number>> {
  const found = new Map<number, { id: number; parent: number }>();
  for (const pid of await allPids()) {
    const [name, id] = await wordsOf(pid);
    if (name !== keeperName) continue;
    const stat = await statOf(pid);
    if (stat?.session === pid) found.set(pid, { id: Number(id), parent: stat.parent });
  }
  const keepers = [...found].filter(([, { id, parent }]) => found.get(parent)?.id !== id);
  return new Map(keepers.map(([pid, { id }]) => [id, pid]));
}
