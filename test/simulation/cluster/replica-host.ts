/**
 * The replicas of one simulated host. A replica behaves as its ExecStart= or Description= says: `good` becomes healthy, `flaky`
 * crashes before HealthyFor= is over, `crash` cannot start on any host, and `hang` stays starting. A job or a one-off replica exits after two seconds.
 */
import { Instant } from "../../../src/base/ids.ts";
import { sleep } from "../../../src/base/sleep.ts";
import type { DriverEvent, UnitDriver } from "../../../src/units/core/driver.ts";
import type { SystemdState } from "../../../src/units/core/state.ts";
import type { FakeUnitHost } from "../../support/fake-unit-host.ts";
import type { SimProcess, Turns } from "./turns.ts";

export const healthyForMs = 2000;
const startupMs = 400;
const jobMs = 2000;
const probeMs = 200;
/** A replica with a volume takes this long to close its files. */
const closingMs = 1500;

export interface Volumes {
  admit(unit: string): boolean;
  write(): void;
}

interface Run {
  readonly host: FakeUnitHost;
  readonly startedAt: number;
  readonly kind: string;
  /** The last time that it was seen running. */
  seenAt: number;
}

export class ReplicaHost {
  readonly #turns: Turns;
  readonly #current: () => FakeUnitHost;
  readonly #runs = new Map<string, Run>();
  /** The job markers on disk, with the run that each was written for. */
  readonly #markers = new Map<string, Run>();
  /** Every job unit that was started here, once per start. */
  readonly jobStarts: string[] = [];

  constructor(turns: Turns, current: () => FakeUnitHost) {
    this.#turns = turns;
    this.#current = current;
  }

  /** Call it before the host loses power. */
  observe(): void {
    for (const [unit, run] of this.#runs) if (this.#isRunning(unit, run)) run.seenAt = this.#turns.now;
  }

  /** Whether the replica has been healthy for HealthyFor=, and was still running within the last `ms`. */
  wasProven(unit: string, ms: number): boolean {
    this.observe();
    return [this.#runs.get(unit), this.#runs.get(`former ${unit}`)].some(
      (run) =>
        run?.kind === "good" &&
        run.seenAt >= run.startedAt + startupMs + healthyForMs &&
        run.seenAt >= this.#turns.now - ms,
    );
  }

  /** Adds health to the states of a driver. Like the real one, it starts from nothing in each process. */
  wrap(
    inner: UnitDriver,
    process: SimProcess,
    volumes: Volumes,
    imageCrashes: (unit: string, text: string) => boolean,
  ): UnitDriver {
    const bornAt = this.#turns.now;
    const states = new Map<string, SystemdState>();
    let listener: ((event: DriverEvent) => void) | null = null;
    let isOpen = true;
    const stateOf = (unit: string): SystemdState => ({
      ...states.get(unit)!,
      ...this.#health(unit, bornAt),
      address: `10.5.${unit.length}.${2 + (Number(/@(\d+)/.exec(unit)?.[1] ?? 0) % 250)}`,
    });
    /** The order of each replica that waits for its volume. */
    const waiting = new Map<string, number>();
    const start = async (unit, order) => {
      const host = this.#current();
      const text = host.units.get(unit)?.text ?? "";
      const isOneOff = text.includes("\nOneOff=");
      const kind = isOneOff
        ? "job"
        : text && imageCrashes(unit, text)
          ? "crash"
          : (/^(?:ExecStart|Description)=\/(\w+)/m.exec(text)?.[1] ?? "");
      if (this.#markers.has(unit)) return;
      const run = { host, kind, startedAt: this.#turns.now, seenAt: this.#turns.now };
      const former = this.#runs.get(unit);
      if (former) this.#runs.set(`former ${unit}`, former);
      this.#runs.set(unit, run);
      if (kind.startsWith("job")) {
        this.#markers.set(unit, run);
        if (!isOneOff) this.jobStarts.push(unit);
      }
      await inner.start(unit, order);
    };
    const closeFiles = async (unit: string): Promise<void> => {
      waiting.delete(unit);
      const { running, text = "" } = this.#current().units.get(unit) ?? {};
      if (running && text.includes('"target":"/data"')) await sleep(process, closingMs);
    };
    const probe = (): void => {
      if (!isOpen) return;
      this.observe();
      volumes.write();
      for (const [unit, order] of waiting)
        if (volumes.admit(unit) && waiting.delete(unit)) start(unit, order).catch(() => {});
      for (const unit of states.keys()) listener?.({ type: "state", unit, state: stateOf(unit) });
      process.at(Instant(process.now() + probeMs), probe);
    };
    probe();
    return {
      ...inner,
      inventory: async () => {
        const found = await inner.inventory();
        for (const { name, state } of found) states.set(name, state);
        return found.map((unit) => ({ ...unit, state: stateOf(unit.name) }));
      },
      start: async (unit, order) => {
        if (volumes.admit(unit)) await start(unit, order);
        else waiting.set(unit, order);
      },
      stop: async (unit) => {
        await closeFiles(unit);
        await inner.stop(unit);
      },
      unload: async (unit) => {
        await closeFiles(unit);
        this.observe();
        await inner.unload(unit);
        states.delete(unit);
        this.#markers.delete(unit);
      },
      listen: (given) => {
        listener = given;
        inner.listen((event) => {
          if (event.type === "state") states.set(event.unit, event.state);
          given(event.type === "state" ? { ...event, state: stateOf(event.unit) } : event);
        });
      },
      close: () => {
        isOpen = false;
        return inner.close();
      },
    };
  }

  #isRunning(unit: string, { host }: Run): boolean {
    return host === this.#current() && host.running(unit);
  }

  #health(unit: string, bornAt: number): Partial<SystemdState> {
    const { now } = this.#turns;
    const marker = this.#markers.get(unit);
    if (marker) {
      if (now < marker.startedAt + jobMs) return { health: "starting" };
      const succeeded = marker.kind === "job" && this.#isRunning(unit, marker);
      return succeeded ? { health: "succeeded", exitStatus: 0 } : { health: "failed", exitStatus: 1 };
    }
    const run = this.#runs.get(unit);
    if (!run || !this.#isRunning(unit, run)) return { health: "starting" };
    const ageMs = now - run.startedAt - startupMs;
    const checkedMs = Math.min(ageMs, now - bornAt - probeMs);
    if (run.kind === "hang" || checkedMs < 0) return { health: "starting" };
    if (run.kind === "good") return { health: checkedMs < healthyForMs ? "healthy" : "stable" };
    if (run.kind === "flaky" && ageMs < healthyForMs / 2) return { health: "healthy" };
    const cause = { problem: run.kind, ...(run.kind === "crash" && { cannotStart: true }) };
    return { ...cause, health: "unhealthy", restarts: Math.min(4, Math.floor(ageMs / 1000)), exitStatus: 1 };
  }
}
