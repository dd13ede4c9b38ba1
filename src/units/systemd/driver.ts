/**
 * UnitDriver on systemd (fleet.md 9): write, link, enable, where it must be one reload for all that is loaded at the same time, start;
 * states come by signal. It calls no program. See fence.ts for what happens when nobody is left to call it.
 */
import { messageOf } from "../../base/errors.ts";
import type { Instant } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { SharedRun } from "../../base/shared-run.ts";
import type { DriverEvent, FoundUnit, UnitDriver } from "../core/driver.ts";
import { type DriverStep, UnitsError } from "../core/errors.ts";
import { type SystemdState, unknownState } from "../core/state.ts";
import { isRejectedByDrivers } from "../core/unit-name.ts";
import type { DbusConnection } from "./dbus/connection.ts";
import { remoteErrorName } from "./dbus/errors.ts";
import { epochOf, Fence, type FenceState, fenceFiles, fenceTarget, leaseTarget } from "./fence.ts";
import type { HostLock } from "./host-lock.ts";
import { SystemdManager } from "./manager.ts";
import { UnitFiles, type UnitFilesOptions } from "./unit-files.ts";

const noSuchUnit = "org.freedesktop.systemd1.NoSuchUnit";
/** Active states in which a unit has ended. */
const ended = new Set(["inactive", "failed"]);

export interface SystemdDriverModules {
  readonly connection: DbusConnection;
  readonly clock: Clock;
  /** Released when the driver is closed. */
  readonly lock?: HostLock;
}

/** Prepares systemd and gives the driver. Throws DbusError or a file error; connection and lock are then still open. */
export async function openSystemdDriver(
  options: UnitFilesOptions,
  modules: SystemdDriverModules,
): Promise<SystemdDriver> {
  const files = new UnitFiles(options);
  const driver = new SystemdDriver({ ...modules, files });
  await driver.open();
  return driver;
}

export class SystemdDriver implements UnitDriver {
  readonly #connection: DbusConnection;
  readonly #lock: HostLock | null;
  readonly #clock: Clock;
  readonly #files: UnitFiles;
  readonly #manager: SystemdManager;
  readonly #reload: SharedRun<void>;
  readonly #refresh: SharedRun<void>;
  /** Our units, and whether each is behind the fence. */
  readonly #followed = new Map<string, boolean>();
  readonly #stale = new Set<string>();
  #fence: Fence | null = null;
  #fenceState: FenceState | null = null;
  #listener: ((event: DriverEvent) => void) | null = null;
  #closed = false;

  constructor(modules: SystemdDriverModules & { files: UnitFiles }) {
    this.#connection = modules.connection;
    this.#lock = modules.lock ?? null;
    this.#clock = modules.clock;
    this.#files = modules.files;
    this.#manager = new SystemdManager({
      connection: modules.connection,
      listener: {
        unitChanged: (unit) => this.#changed([unit]),
        jobRemoved: (unit, result) => this.#jobRemoved(unit, result),
        reloaded: () => this.#changed(this.#followed.keys()),
      },
    });
    this.#reload = new SharedRun(() => this.#manager.reload());
    this.#refresh = new SharedRun(() => this.#readStale());
  }

  async open(): Promise<void> {
    await this.#manager.subscribe();
    if (await this.#files.provide(fenceFiles)) await this.#manager.reload();
    const startupMicroseconds = await this.#manager.startupMicroseconds();
    const monotonicNanoseconds = process.hrtime.bigint();
    const options = { startupMicroseconds, monotonicNanoseconds, now: this.#clock.now() };
    this.#fence = new Fence(options, this.#manager);
    this.#manager.follow(leaseTarget);
    this.#fenceState = await this.#fence.state();
    this.#connection.onClose(() => {
      if (!this.#closed) this.#emit({ type: "lost", reason: "the connection to systemd closed" });
    });
  }

  listen(listener: (event: DriverEvent) => void): void {
    this.#listener = listener;
  }

  inventory(): Promise<FoundUnit[]> {
    return this.#step("inventory", "", async () => {
      const found = await this.#files.list();
      const marks = await Promise.all(found.map(({ name }) => this.#files.markOf(name)));
      const behind = await Promise.all(found.map(({ name }) => this.#files.isFenced(name)));
      const names = found.map(({ name }) => name);
      for (const [i, name] of names.entries()) this.#follow(name, behind[i]!);
      for (const name of names) await this.#manager.readHistory(name);
      const { states, fence } = await this.#statesUnderOneFence(names);
      return found.map(({ name, text }, i) => {
        const state = states.get(name) ?? unknownState;
        const mark = marks[i];
        const fenced = behind[i]!;
        // Behind the fence, a mark from before it fired says nothing any more.
        const leased = !fenced || (fence.open && !fence.shut && mark?.epoch === epochOf(fence));
        // What runs without a mark was started by a process that died before it could make one.
        const runs = !(fenced && fence.shut) && !ended.has(state.active) && state.active !== "deactivating";
        const launched = (mark != null && leased) || runs;
        return { name, text, state, fenced, launched, order: mark?.order ?? 0 };
      });
    });
  }

  /** States of units, and a fence that did not fire while they were asked for. */
  async #statesUnderOneFence(
    units: readonly string[],
  ): Promise<{ states: Map<string, SystemdState>; fence: FenceState }> {
    for (let before = await this.#fence!.state(); ; ) {
      const states = await this.#manager.states(units);
      const fence = await this.#fence!.state();
      if (epochOf(before) === epochOf(fence) && before.open === fence.open && before.shut === fence.shut)
        return { states, fence };
      before = fence;
    }
  }

  load(unit: string, text: string, fenced: boolean): Promise<void> {
    return this.#step("load", unit, async () => {
      refuseReserved(unit, "load");
      await this.#refuseTaken(unit);
      const comesIn = fenced && !(await this.#files.isFenced(unit));
      await this.#files.write(unit, text, fenced);
      const enabled =
        (await this.#needsEnabling(unit, text)) && (await this.#manager.enable([this.#files.path(unit)]));
      this.#follow(unit, fenced);
      if (enabled || (await this.#knows(unit)) !== "this file") await this.#reload.run();
      if (comesIn) await this.#comeUnderFence(unit);
      this.#changed([unit]);
    });
  }

  /**
   * A unit of the host's own that runs would be taken for ours, and be stopped with it; one whose file takes precedence would run in its
   * place. Throws `units.driver-failed` for these.
   */
  async #refuseTaken(unit: string): Promise<void> {
    const alias = await this.#aliasOf(unit);
    if (alias !== null) {
      throw driverError("load", unit, `the unit name is an alias of ${alias} on this host; rename your unit`);
    }
    if ((await this.#files.text(unit)) !== null) return;
    const properties = ["FragmentPath", "ActiveState", "LoadState"];
    const [path, active, load] = (
      await Promise.all(properties.map((property) => this.#manager.unitProperty(unit, property)))
    ).map(String);
    // A masked unit is loaded, so that its state shows the mask. But masking does not stop a unit of the host.
    if (load === "masked" && ended.has(active!)) return;
    if (!path || (await this.#files.isOurs(unit, path))) return;
    if (ended.has(active!) && !this.#files.takesPrecedence(unit, path)) return;
    const message = `a local unit with the same name already exists at ${path}; rename your unit`;
    throw driverError("load", unit, message);
  }

  /** The unit that systemd would start and stop for this name, if that is another one. */
  async #aliasOf(unit: string): Promise<string | null> {
    const id = String(await this.#manager.unitProperty(unit, "Id"));
    return id === unit ? null : id;
  }

  /** Enabling or disabling a unit could replace or remove its runtime mask. */
  async #needsEnabling(unit: string, text: string): Promise<boolean> {
    return isInstalled(text) && !(await this.#files.isMasked(unit));
  }

  /**
   * A reload reads all units of the host again, so it is spared where it can be: from 246 on systemd looks for the file of a unit
   * that it does not know when it is first asked for it.
   */
  async #knows(unit: string): Promise<"nothing" | "this file" | "another file"> {
    const [load, isStale] = await Promise.all([
      this.#manager.unitProperty(unit, "LoadState"),
      this.#manager.unitProperty(unit, "NeedDaemonReload"),
    ]);
    if (load === "not-found") return "nothing";
    return isStale === true ? "another file" : "this file";
  }

  /** A unit that was launched outside: the lease that stands now is its own, or it has none and may not run. */
  async #comeUnderFence(unit: string): Promise<void> {
    const mark = await this.#files.markOf(unit);
    if (!mark) return;
    await this.#readFence();
    const fence = this.#fenceState!;
    if (fence.open && !fence.shut) {
      await this.#files.markLaunched(unit, { ...mark, epoch: epochOf(fence) });
      return;
    }
    await this.#files.unmarkLaunched(unit);
    await this.#stopAndCheck(unit);
    this.#emit({ type: "fenced" });
  }

  start(unit: string, order: number): Promise<void> {
    return this.#step("start", unit, async () => {
      refuseReserved(unit, "start");
      // From before the start: if the fence fires between the two, the mark is one of the former lease.
      const epoch = this.#fenceState ? epochOf(this.#fenceState) : "";
      try {
        // Neither is a former failure to be taken for one of this start, nor are former attempts to count against it.
        await unlessMissing(this.#manager.resetFailed(unit));
        this.#manager.forgetHistory(unit);
        await this.#manager.start(unit);
      } catch (error) {
        // Its file may have vanished, which systemd tells nobody.
        this.#changed([unit]);
        throw error;
      }
      // Before this resolves: what was said of the former run is over.
      await this.#tellState(unit);
      await this.#files.markLaunched(unit, { epoch, order });
    });
  }

  stop(unit: string): Promise<void> {
    return this.#step("stop", unit, async () => {
      refuseReserved(unit, "stop");
      await this.#files.unmarkLaunched(unit);
      await this.#stopAndCheck(unit);
    });
  }

  unload(unit: string): Promise<void> {
    return this.#step("unload", unit, async () => {
      // It was never loaded, so nothing of it is here; what has this name is the agent's or the host's.
      if (isRejectedByDrivers(unit)) return;
      if (!this.#followed.has(unit) && (await this.#files.text(unit)) === null) return;
      await this.#files.unmarkLaunched(unit);
      if ((await this.#aliasOf(unit)) === null) {
        await this.#stopAndCheck(unit);
        if (await this.#needsEnabling(unit, (await this.#files.text(unit)) ?? ""))
          await unlessMissing(this.#manager.disable([unit]));
        await unlessMissing(this.#manager.resetFailed(unit));
      }
      this.#followed.delete(unit);
      this.#manager.unfollow(unit);
      await this.#files.remove(unit);
      if ((await this.#knows(unit)) !== "nothing") await this.#reload.run();
      await this.#stopEmptySlice(unit);
    });
  }

  /** systemd starts a slice for the instances of a template (systemd.service(5)), and never stops it. */
  async #stopEmptySlice(unit: string): Promise<void> {
    const [, template] = /^([\w.-]+)@.+\.service$/.exec(unit) ?? [];
    const hasInstances = (): boolean =>
      [...this.#followed.keys()].some((name) => name.startsWith(`${template}@`));
    if (!template || hasInstances()) return;
    // A stop of the slice would stop the host's own instances too.
    const others = (await this.#manager.namesLike(`${template}@*`)).filter((name) => name !== unit);
    if (others.length > 0 || hasInstances()) return;
    await unlessMissing(
      this.#manager.stopAndWait(`system-${template.replaceAll("-", "\\x2d")}.slice`).then(() => {}),
    );
  }

  arm(until: Instant): Promise<void> {
    return this.#step("arm", "", async () => {
      await this.#fence!.arm(until);
      // Before this resolves: a fence that fired meanwhile is told first, and starts are marked with the new lease.
      await this.#readFence();
    });
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#connection.close();
    await this.#lock?.release();
  }

  async #stopAndCheck(unit: string): Promise<void> {
    const result = await this.#manager.stopAndWait(unit).catch((error: unknown) => {
      if (remoteErrorName(error) === noSuchUnit) return "done";
      throw error;
    });
    const state = await this.#tellState(unit);
    if (state && !ended.has(state.active)) {
      const message = `stop job finished with result "${result}", but the unit is still ${state.active}`;
      throw driverError("stop", unit, message);
    }
  }

  async #tellState(unit: string): Promise<SystemdState | undefined> {
    const state = (await this.#manager.states([unit])).get(unit);
    if (state && this.#followed.has(unit)) this.#emit({ type: "state", unit, state });
    return state;
  }

  #follow(unit: string, fenced: boolean): void {
    this.#followed.set(unit, fenced);
    this.#manager.follow(unit);
  }

  #jobRemoved(unit: string, result: string): void {
    // Fired or opened. The lease need not have been seen to end: it waits for the slowest unit, and arming may overtake it.
    if (unit === fenceTarget) this.#readFence().catch(() => {});
    // A start that met a shut fence: whoever counted the unit as launched must count again.
    if (result === "dependency" && this.#followed.get(unit) && !this.#fenceState?.open)
      this.#emit({ type: "fenced" });
  }

  #changed(units: Iterable<string>): void {
    for (const unit of units) this.#stale.add(unit);
    if (this.#stale.size > 0 && !this.#closed) this.#refresh.run().catch(() => {});
  }

  async #readStale(): Promise<void> {
    const units = [...this.#stale];
    this.#stale.clear();
    if (units.length === 0) return;
    if (units.includes(leaseTarget)) await this.#readFence();
    const states = await this.#manager.states(units);
    for (const unit of units) {
      const state = states.get(unit);
      if (state && this.#followed.has(unit)) this.#emit({ type: "state", unit, state });
    }
  }

  async #readFence(): Promise<void> {
    const state = await this.#fence!.state();
    const former = this.#fenceState;
    // Of two answers on their way at once the older one may be looked at last.
    if (former && state.firedAt < former.firedAt) return;
    this.#fenceState = state;
    if (former && endedSince(former, state)) this.#emit({ type: "fenced" });
  }

  #emit(event: DriverEvent): void {
    if (!this.#closed) this.#listener?.(event);
  }

  async #step<Result>(step: DriverStep, unit: string, work: () => Promise<Result>): Promise<Result> {
    try {
      return await work();
    } catch (cause) {
      if (cause instanceof UnitsError) throw cause;
      throw driverError(step, unit, `systemd: ${step} ${unit}: ${messageOf(cause)}`, { cause });
    }
  }
}

/** Whether the lease of `former` has ended. It may be open again, and that by another activation, or never seen closed. */
function endedSince(former: FenceState, state: FenceState): boolean {
  if (state.firedAt > former.firedAt) return true;
  return former.open && (!state.open || state.invocation !== former.invocation);
}

function isInstalled(text: string): boolean {
  return /^\[Install\]$/m.test(text);
}

function refuseReserved(unit: string, step: DriverStep): void {
  if (isRejectedByDrivers(unit))
    throw driverError(step, unit, `${unit}: names that begin with "argosy-" are reserved`);
}

function driverError(step: DriverStep, unit: string, message: string, options?: ErrorOptions): UnitsError {
  return new UnitsError(message, { code: "units.driver-failed", unit, step }, options);
}

async function unlessMissing(call: Promise<void>): Promise<void> {
  try {
    await call;
  } catch (error) {
    const name = remoteErrorName(error);
    if (name !== noSuchUnit && name !== "org.freedesktop.DBus.Error.FileNotFound") throw error;
  }
}
