/**
 * Members as plain processes on loopback, run from the sources: what needs neither root nor a kernel's help. A member that
 * ends is started again after a moment, as systemd would, unless a fault or `stop` holds it down.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, cpSync, openSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { freePort, freePorts } from "../support/ports.ts";
import { program } from "../support/program.ts";
import { PeerRelay } from "./peer-relay.ts";
import type { FaultKind } from "./plan.ts";
import type { Birth, Site, Undo } from "./site.ts";
import { clockSkipReason, moveWallClock } from "./wall-clock.ts";

const main = fileURLToPath(new URL("../../src/main.ts", import.meta.url));
/** Where a mutant of test/mutation is armed in a member. */
const hooks = fileURLToPath(new URL("../mutation/hooks.ts", import.meta.url));
const restartMs = 200;
/** A member that has not gone this long after SIGTERM is killed. */
const goodOrderMs = 10_000;

const kinds: readonly FaultKind[] = [
  "kill",
  "kill-all",
  "pause",
  "clock",
  "move-leader",
  "replace",
  "learner",
  "defragment",
  "snapshot",
];

export interface ProcessSiteOptions {
  readonly slots: number;
  /** Given to each member. */
  readonly flags: Readonly<Record<string, string>>;
  /** A mutant of test/mutation that every member is, to see that the run finds it out. */
  readonly mutant?: string | undefined;
  /** The agent to run, if not the checkout's. */
  readonly executable?: string | undefined;
  /** The faults to inject. The default is all that need no relay. */
  readonly faults?: ReadonlySet<FaultKind>;
  /** Sends peer traffic through relays, which the faults `delay` and `drop` need. */
  readonly relaysPeers?: boolean;
}

/** One slot. */
interface Seat {
  readonly peerPort: number;
  readonly clientPort: number;
  /** Listens on `peerPort`, and forwards to the member's `listenPort`. */
  relay?: { readonly server: PeerRelay; readonly listenPort: number };
  birth: Birth | undefined;
  child: ChildProcess | undefined;
  /** Faults that keep it from being started again. */
  held: number;
}

export class ProcessSite implements Site {
  readonly can: ReadonlySet<FaultKind>;
  readonly slots: number;
  readonly #directory: string;
  readonly #seats: readonly Seat[];
  readonly #flags: Readonly<Record<string, string>>;
  readonly #mutant: string | undefined;
  readonly #program: readonly [command: string, ...words: string[]];
  readonly #helpers: ChildProcess[] = [];
  #closed = false;

  private constructor(directory: string, ports: readonly number[], options: ProcessSiteOptions) {
    const { flags, mutant, executable, faults } = options;
    this.#program = executable === undefined ? program : [executable];
    this.#directory = directory;
    this.#flags = flags;
    this.#mutant = mutant;
    this.slots = ports.length / 2;
    this.#seats = Array.from({ length: this.slots }, (_, slot) => ({
      peerPort: ports[2 * slot]!,
      clientPort: ports[2 * slot + 1]!,
      birth: undefined,
      child: undefined,
      held: 0,
    }));
    this.can = faults ?? new Set(kinds.filter((kind) => kind !== "clock" || clockSkipReason() === undefined));
  }

  /** Room for `slots` members; none is started. */
  static async make(options: ProcessSiteOptions): Promise<ProcessSite> {
    const directory = await mkdtemp(join(tmpdir(), "argosy-chaos-"));
    const site = new ProcessSite(directory, await freePorts(2 * options.slots), options);
    if (!options.relaysPeers) return site;
    for (const seat of site.#seats) {
      const listenPort = await freePort();
      seat.relay = {
        server: await PeerRelay.listen({ relay: seat.peerPort, member: listenPort }),
        listenPort,
      };
    }
    return site;
  }

  name(slot: number): string {
    return `m${slot + 1}`;
  }

  peerUrl(slot: number): string {
    return `http://127.0.0.1:${this.#seat(slot).peerPort}`;
  }

  clientUrl(slot: number): string {
    return `http://127.0.0.1:${this.#seat(slot).clientPort}`;
  }

  async start(slot: number, birth: Birth): Promise<void> {
    this.#seat(slot).birth = birth;
    this.#launch(slot);
  }

  async stop(slot: number): Promise<void> {
    const seat = this.#seat(slot);
    seat.birth = undefined;
    const { child } = seat;
    if (!child) return;
    // A stopped process hears nothing else.
    child.kill("SIGCONT");
    child.kill("SIGTERM");
    const patience = setTimeout(() => child.kill("SIGKILL"), goodOrderMs);
    await gone(child);
    clearTimeout(patience);
  }

  async wipe(slot: number): Promise<void> {
    await rm(this.#dataOf(slot), { recursive: true, force: true });
  }

  async kill(slots: readonly number[]): Promise<Undo> {
    const seats = slots.map((slot) => this.#seat(slot));
    for (const seat of seats) {
      seat.held++;
      seat.child?.kill("SIGKILL");
    }
    await Promise.all(seats.map(({ child }) => child && gone(child)));
    return async () => {
      for (const slot of slots) {
        this.#seat(slot).held--;
        this.#launch(slot);
      }
    };
  }

  async pause(slot: number): Promise<Undo> {
    const { child } = this.#seat(slot);
    child?.kill("SIGSTOP");
    return async () => void child?.kill("SIGCONT");
  }

  async clock(slot: number, stepSeconds: number): Promise<Undo> {
    const { child } = this.#seat(slot);
    if (!child?.pid || !running(child)) return async () => undefined;
    moveWallClock(child.pid, stepSeconds);
    return async () => {
      try {
        if (running(child)) moveWallClock(child.pid!, 0);
      } catch (error) {
        // Another lane may have stopped the member, whose exit is reported only later. Its clock is gone with it.
        await Promise.race([gone(child), pause(goodOrderMs, undefined, { ref: false })]);
        if (running(child)) throw error;
      }
    };
  }

  delay(delayMs: number): Undo {
    const set = (ms: number): void => {
      for (const { relay } of this.#seats) relay!.server.delayMs = ms;
    };
    set(delayMs);
    return async () => set(0);
  }

  drop(slot: number): Undo {
    const restore = this.#seat(slot).relay!.server.drop();
    return async () => restore();
  }

  /** Runs another command of the agent, such as a proxy, in the site's directory. It gets no faults, and ends with the site. */
  startHelper(name: string, words: readonly string[]): void {
    const log = openSync(join(this.#directory, `${name}.log`), "a");
    const [command, ...first] = this.#program;
    this.#helpers.push(
      spawn(command, [...first, ...words], { cwd: this.#directory, stdio: ["ignore", log, log] }),
    );
    closeSync(log);
  }

  power = notHere;
  upgrade = notHere;
  lose = notHere;
  cable = notHere;
  diskFull = notHere;
  diskStall = notHere;
  diskSlow = notHere;

  async keep(directory: string): Promise<void> {
    cpSync(this.#directory, directory, { recursive: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed = true;
    for (const { relay } of this.#seats) relay?.server.close();
    const children = [...this.#seats.flatMap(({ child }) => child ?? []), ...this.#helpers];
    for (const child of children) child.kill("SIGKILL");
    await Promise.all(children.map(gone));
    await rm(this.#directory, { recursive: true, force: true });
  }

  #seat(slot: number): Seat {
    const seat = this.#seats[slot];
    if (!seat) throw new Error(`there is no slot ${slot}`);
    return seat;
  }

  #dataOf(slot: number): string {
    return join(this.#directory, `${this.name(slot)}-data`);
  }

  #launch(slot: number): void {
    const seat = this.#seat(slot);
    if (this.#closed || seat.held > 0 || !seat.birth || (seat.child && running(seat.child))) return;
    const flags = {
      name: this.name(slot),
      "initial-cluster": seat.birth.initialCluster,
      "initial-cluster-state": seat.birth.state,
      "data-dir": this.#dataOf(slot),
      "listen-client-urls": this.clientUrl(slot),
      ...(seat.relay && { "listen-peer-urls": `http://127.0.0.1:${seat.relay.listenPort}` }),
      units: "off",
      network: "off",
      ...this.#flags,
    };
    const words = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    const log = openSync(join(this.#directory, `${this.name(slot)}.log`), "a");
    const mutated = [process.execPath, "--import", hooks, main] as const;
    const [command, ...first] = this.#mutant === undefined ? this.#program : mutated;
    const child = spawn(command, [...first, "run", ...words], {
      stdio: ["ignore", log, log],
      env: { ...process.env, ...(this.#mutant === undefined ? {} : { ARGOSY_MUTANT: this.#mutant }) },
    });
    closeSync(log);
    seat.child = child;
    child.once("exit", () => void pause(restartMs).then(() => this.#launch(slot)));
  }
}

/** A fault that is not in `can` was asked for: a bug of the plan. */
async function notHere(): Promise<never> {
  throw new Error("plain processes cannot do that");
}

function running(child: ChildProcess): boolean {
  return child.exitCode === null && child.signalCode === null;
}

async function gone(child: ChildProcess): Promise<void> {
  if (!running(child)) return;
  await new Promise((resolve) => child.once("exit", resolve));
}
