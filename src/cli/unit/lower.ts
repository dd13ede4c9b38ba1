/** `stop` and `unload`. */
import type { Handler } from "../command.ts";
import { failure } from "../errors.ts";
import { type Goal, isGlobal } from "../fleet-api.ts";
import { connectFleet } from "../fleet-connect.ts";
import { showEach } from "./each.ts";
import { Patience } from "./patience.ts";
import { Machines, placedOutcome, unitOutcome } from "./place.ts";
import { unitWord } from "./unit-name.ts";
import { absent, ended, reached, runningState } from "./wait.ts";

function lower(verb: string, done: string, goal: Goal): Handler {
  return async (given, terminal) => {
    const fleet = await connectFleet(given, terminal);
    const patience = new Patience(given);
    const machines = new Machines(fleet, given.program);
    const lowered: string[] = [];
    terminal.progress?.(`Waiting for the units to ${verb}`);
    const code = await showEach(given.list("unit"), { given, terminal }, async (word) => {
      const { name } = unitWord(word);
      const unit = await fleet.unit(name);
      if (!unit) throw failure(`unit ${name} not found`);
      if (verb === "stop" && unit.desiredState === "inactive")
        throw failure(`Unable to stop unit ${name} in state inactive`);
      const isStartedByOther =
        verb === "stop" && unit.desiredState === "loaded" && (await runningState(fleet, name)) !== undefined;
      if (isStartedByOther) await fleet.put(name, { desiredState: goal, stop: true });
      else if (unit.desiredState !== goal) await fleet.put(name, { desiredState: goal });
      if (isGlobal(unit)) return unitOutcome(name, null, `Triggered global unit ${name} ${verb}`);
      lowered.push(name);
      if (!patience.block) return unitOutcome(name, null, `Triggered unit ${name} ${verb}`);
      const { machineID } = await reached(fleet, name, goal, patience, (line) =>
        terminal.complain(`agent: ${line}`),
      );
      if (isStartedByOther) await ended(fleet, name, patience);
      // It counts as inactive when no machine is to have it; the one that had it may still be stopping it.
      if (goal === "inactive") await absent(fleet, name, patience);
      return placedOutcome({ name, machineID }, goal, machines);
    });
    if (code === 0 && given.program === "fleetctl")
      terminal.complain(`Successfully ${done} units [${lowered.join(" ")}].`);
    return code;
  };
}

export const handleStop: Handler = lower("stop", "stopped", "loaded");
export const handleUnload: Handler = lower("unload", "unloaded", "inactive");
