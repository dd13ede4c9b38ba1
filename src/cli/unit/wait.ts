/** Waiting for a unit to get where it was told to go (fleet.md 2.3), by asking the API now and then. */
import { isRunning } from "../../units/core/state.ts";
import { hashOfUnitText, serializeUnitFile } from "../../units/core/unit-file.ts";
import { failure } from "../errors.ts";
import { type FleetApi, type FleetUnit, type FleetUnitState, type Goal, isGlobal } from "../fleet-api.ts";
import type { Patience } from "./patience.ts";

/** How long a launched unit may look inactive: its first report is on the way (fleet.md 2.3). */
const graceMs = 2_000;

/** A unit that has no machine for so long, or is still not up there, will hardly get on by itself. */
const placedMs = 2_000;

/**
 * Resolves once the unit is where it should be, with the unit. Global units have no single current state. `notice` gets a line for the user when
 * that takes long.
 */
export async function reached(
  fleet: FleetApi,
  name: string,
  goal: Goal,
  patience: Patience,
  notice: (line: string) => void = () => {},
): Promise<FleetUnit> {
  let noticeAt = performance.now() + placedMs;
  let judgeAt = performance.now() + placedMs;
  for (;;) {
    const unit = await patience.answer(() => fleet.unit(name));
    if (!unit) throw failure(`unit ${name} was destroyed while this command was waiting`);
    const global = isGlobal(unit);
    const state = global ? unit.desiredState : (unit.currentState ?? "inactive");
    if (state === goal) return unit;
    if (unit.desiredState !== goal)
      throw failure(`unit ${name}: another client changed the desired state to ${unit.desiredState}`);
    if (goal === "launched" && unit.machineID && performance.now() > judgeAt) {
      judgeAt = performance.now() + placedMs;
      await patience.answer(() => refuseUnusable(fleet, unit, patience));
    }
    if (performance.now() > noticeAt) {
      noticeAt = Number.POSITIVE_INFINITY;
      const reason = await patience.answer(() => waitsFor(fleet, unit, state, patience));
      if (reason) notice(`unit ${name} is waiting: ${reason}`);
    }
    await patience.next(() => `unit ${name} is still ${state}${unit.machineID ? "" : " and unscheduled"}`);
  }
}

async function machineText(
  fleet: FleetApi,
  id: string | undefined,
  { usesNames }: Patience,
): Promise<string> {
  return (usesNames && id && (await fleet.names()).get(id)) || String(id);
}

/** What is said of a unit that does not get on; undefined if nobody knows. */
async function waitsFor(
  fleet: FleetApi,
  { name, machineID }: FleetUnit,
  state: string,
  patience: Patience,
): Promise<string | undefined> {
  if (machineID) {
    const step = state === "launched" ? "stopped" : state === "inactive" ? "loaded" : "started";
    return `machine ${await machineText(fleet, machineID, patience)} has not ${step} it yet; if this persists, check that agent's log`;
  }
  const reason = await fleet.reason(name);
  return reason && `${reason}; see agent unit explain ${name}`;
}

/** Throws if the unit's machine can make nothing of its file: no waiting helps then. */
async function refuseUnusable(
  fleet: FleetApi,
  { name, machineID, options }: FleetUnit,
  patience: Patience,
): Promise<void> {
  const present = hashOfUnitText(serializeUnitFile(options ?? []));
  // What is still said of a former file, or by a former machine, says nothing of this one.
  const state = (await fleet.states(name)).find(
    ({ machineID: at, hash = present }) => at === machineID && hash === present,
  );
  const load = state?.systemdLoadState ?? "";
  if (["bad-setting", "error", "masked"].includes(load))
    throw failure(
      `unit ${name} cannot start on ${await machineText(fleet, state?.machineID, patience)}: its unit file failed to load (${load}); ` +
        `see agent unit status ${name}, then submit a corrected file with agent unit start --replace FILE`,
    );
}

/**
 * Resolves once a launched unit is active, or has ended well: its state says which. One that failed throws: it stays launched, but the user
 * asked for something running. A long start (`activating`) is waited for.
 */
export async function active(
  fleet: FleetApi,
  { name, machineID }: FleetUnit,
  patience: Patience,
): Promise<FleetUnitState> {
  const graceEnd = performance.now() + graceMs;
  let hasBegun = false;
  for (;;) {
    const states = await patience.answer(() => fleet.states(name));
    // A machine that was lost, and is back, may not have stopped its copy yet.
    const state = states.find((each) => each.machineID === machineID) ?? states[0];
    const now = state?.systemdActiveState ?? "";
    const shown = `${now || "not reported"}${state?.systemdSubState ? ` (${state.systemdSubState})` : ""}`;
    if (state && (now === "active" || now === "reloading")) return state;
    if (now === "failed")
      throw failure(
        `unit ${name} was launched on ${await machineText(fleet, state?.machineID, patience)} but has failed; see agent unit status ${name}`,
      );
    hasBegun ||= now === "activating";
    if (state && patience.mayEnd && now === "inactive" && (hasBegun || performance.now() > graceEnd))
      return state;
    if (now === "inactive" && performance.now() > graceEnd)
      throw failure(
        `unit ${name} was launched but is ${shown}; run agent unit restart ${name} to start it again`,
      );
    // Its machine has fallen silent: the unit may be on its way to another one, or not be wanted any more.
    if (now === "" && performance.now() > graceEnd) await reached(fleet, name, "launched", patience);
    await patience.next(() => `unit ${name} was launched but is still ${shown}`);
  }
}

/** A host that has not begun to stop a unit by then runs an older release, or something keeps starting the unit. */
const stopBeginsMs = 15_000;

/** The state of the unit on a host where it runs. A loaded unit does so when another unit has started it. */
export async function runningState(fleet: FleetApi, name: string): Promise<FleetUnitState | undefined> {
  return (await fleet.states(name)).find((state) => isRunning(state.systemdActiveState || "inactive"));
}

/** Resolves once the unit runs nowhere. */
export async function ended(fleet: FleetApi, name: string, patience: Patience): Promise<void> {
  const giveUpAt = performance.now() + stopBeginsMs;
  for (;;) {
    const state = await patience.answer(() => runningState(fleet, name));
    if (!state) return;
    const problem = `unit ${name} is still ${state.systemdActiveState} on ${await machineText(fleet, state.machineID, patience)}`;
    if (state.systemdActiveState !== "deactivating" && performance.now() > giveUpAt)
      throw failure(`${problem}, where another unit has started it; stop that unit, or unload ${name}`);
    await patience.next(() => problem);
  }
}

/** Resolves once no machine reports the unit any more, or somebody wants it again. */
export async function absent(fleet: FleetApi, name: string, patience: Patience): Promise<void> {
  for (;;) {
    const states = await patience.answer(() => fleet.states(name));
    if (states.length === 0) return;
    const unit = await patience.answer(() => fleet.unit(name));
    if (unit && unit.desiredState !== "inactive") return;
    await patience.next(
      () => `unit ${name} is still ${states[0]!.systemdActiveState} on at least one machine`,
    );
  }
}
