/**
 * Hands the units of this machine over to the others before its agent ends: the engine takes away what fits elsewhere, the rest is stopped
 * here and waits for another machine. When this is through the machine holds nothing, and nobody waits for it.
 */
import { Instant } from "../../base/ids.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import { sleep } from "../../base/sleep.ts";
import type { KvClient } from "../../store/state/kv.ts";
import { giveUpUnit } from "../core/registry-writes.ts";
import type { MachineLoop } from "./machine-loop.ts";
import type { RegistryView } from "./registry-view.ts";

export interface LeavingOptions {
  readonly machineId: string;
  /** There is no other machine. */
  readonly isAlone: boolean;
  /** Longest that all of it may take; what still stops then is left to the service manager. */
  readonly withinMs: number;
  /** Whether the leader is moving data off this machine, or will once it sees the drain. */
  readonly dataMove?: (() => "none" | "expected" | "running") | undefined;
}

export interface LeavingModules {
  readonly machine: Pick<MachineLoop, "drain" | "letGo" | "farewell" | "holds" | "confirmed">;
  readonly view: RegistryView;
  readonly kv: KvClient;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** How often it is looked whether something has happened. */
const lookMs = 50;
/** The engine decides within milliseconds: what is still assigned to this machine after so long fits nowhere else. */
const engineMs = 1_500;
/** Without an engine for so long nobody takes anything over. */
const contactMs = 5_000;

export async function leaveMachine(options: LeavingOptions, modules: LeavingModules): Promise<void> {
  const { machine, clock, logger } = modules;
  const end = Instant(clock.now() + options.withinMs);
  logger.info({ units: machine.holds }, "draining machine");
  machine.drain();
  if (options.isAlone) logger.info({}, "no other machine to move units to; stopping them");
  else {
    await awaitDataMove(options, end, clock);
    await handOver(options.machineId, end, modules);
  }
  machine.letGo();
  const stopped = await isThrough(() => machine.holds === 0, end, clock);
  if (stopped) await sayFarewell(options.machineId, end, modules);
  else logger.warn({ units: machine.holds }, "drain timed out; some units are still stopping");
  logger.info({}, "drain finished");
}

/** A move that has not begun within `contactMs` has no target, or there is no leader. */
async function awaitDataMove({ dataMove }: LeavingOptions, end: Instant, clock: Clock): Promise<void> {
  if (!dataMove) return;
  const limit = Instant(end - contactMs);
  while (await isThrough(() => dataMove() !== "expected", earlier(limit, contactMs, clock), clock)) {
    if (dataMove() === "none") return;
    if (!(await isThrough(() => dataMove() !== "running", limit, clock))) return;
  }
}

/** Until the engine takes nothing away any more. */
async function handOver(machineId: string, end: Instant, modules: LeavingModules): Promise<void> {
  const { machine, view, clock, logger } = modules;
  if (!(await isThrough(() => machine.confirmed, earlier(end, contactMs, clock), clock))) {
    logger.warn(
      {},
      "unit engine unreachable during drain; stopping units, which will be rescheduled after the agent TTL",
    );
    return;
  }
  const assigned = (): number => view.registry.assignedTo(machineId).size;
  for (let left = assigned(); left > 0; left = assigned()) {
    if (!(await isThrough(() => assigned() < left, earlier(end, engineMs, clock), clock))) return;
  }
}

/** What fits nowhere else may go to a machine that comes later; then this one is off the engine's list. */
async function sayFarewell(machineId: string, end: Instant, modules: LeavingModules): Promise<void> {
  const { machine, view, kv, clock, logger } = modules;
  // While units stopped, the engine may have asked this machine to catch up first.
  if (!(await isThrough(() => machine.confirmed, earlier(end, engineMs, clock), clock))) return;
  const units = [...view.registry.assignedTo(machineId).keys()];
  await Promise.all(units.map((unit) => kv.txn(giveUpUnit(unit, machineId)))).catch((error: unknown) =>
    logger.warn(
      { error },
      "failed to unassign units during drain; they stay assigned until the agent TTL expires",
    ),
  );
  // An engine that begins after we are gone could not know that we have let go.
  const released = (): boolean =>
    ![...view.registry.releases.values()].some((release) => release.machine === machineId);
  await isThrough(released, earlier(end, engineMs, clock), clock);
  await machine.farewell();
}

function earlier(end: Instant, ms: number, clock: Clock): Instant {
  return Instant(Math.min(end, clock.now() + ms));
}

/** Looks again and again until it holds, or time is up; whether it holds. */
async function isThrough(holds: () => boolean, end: Instant, clock: Clock): Promise<boolean> {
  while (!holds() && clock.now() < end) {
    await sleep(clock, lookMs);
  }
  return holds();
}
