/** `submit`, `load` and `start`: make the unit known if needed, say what is wanted, wait for it (fleet.md 2.3, 2.5). */

import type { Handler } from "../command.ts";
import type { Goal } from "../fleet-api.ts";
import { connectFleet } from "../fleet-connect.ts";
import { forSteps } from "../output.ts";
import { showEach } from "./each.ts";
import { Patience } from "./patience.ts";
import { launchedOutcome, Machines, placedOutcome, unitOutcome } from "./place.ts";
import { type Plan, plan } from "./plan.ts";
import { typos } from "./typos.ts";
import { unitWord } from "./unit-name.ts";
import { active, reached } from "./wait.ts";

/** All files are read and judged before the first write, so a bad one leaves the cluster as it was. */
function raise(verb: string, goal: Goal): Handler {
  return async (given, terminal) => {
    const fleet = await connectFleet(given, terminal);
    const patience = new Patience(given);
    const machines = new Machines(fleet, given.program);
    const plans: Plan[] = [];
    for (const word of given.list("unit"))
      plans.push(await plan(fleet, unitWord(word), goal, given.flag("replace")));
    for (const { name, options, file, warning, remark, global } of plans) {
      if (warning) terminal.complain(`agent: ${warning}`);
      if (file)
        for (const { line, problem } of typos(name, file.text, file.options))
          terminal.complain(`agent: ${file.path}, line ${line}: ${problem}`);
      if (remark) forSteps(given, terminal).out(`${remark}\n`);
      // A submitted unit that runs already stays as it is: to submit is to hand the file in, not to stop.
      if (options) await fleet.put(name, { options, desiredState: goal });
      else if (goal !== "inactive") await fleet.put(name, { desiredState: goal });
      // A step of its own there, and a line that scripts may look for. Global units have no state to tell.
      if (options && goal !== "inactive" && given.program === "fleetctl")
        terminal.out(`Unit ${name} ${global ? "" : "inactive"}\n`);
    }
    if (goal !== "inactive") terminal.progress?.(`Waiting for the units to ${verb}`);
    const names = plans.map(({ name }) => name);
    return showEach(names, { given, terminal }, async (name, index) => {
      const { options, global } = plans[index]!;
      if (goal === "inactive" && options) return unitOutcome(name, goal, `Unit ${name} inactive`);
      if (goal === "inactive")
        return unitOutcome(
          name,
          null,
          given.program === "fleetctl" ? undefined : `Unit ${name} already exists`,
        );
      if (global) return unitOutcome(name, null, `Triggered global unit ${name} ${verb}`);
      if (!patience.block) return unitOutcome(name, null, `Triggered unit ${name} ${verb}`);
      // Asked for meanwhile, so that the end waits for nothing.
      void machines.list();
      void machines.names();
      if (goal === "launched") await patience.answer(() => fleet.settled(name));
      const unit = await reached(fleet, name, goal, patience, (line) => terminal.complain(`agent: ${line}`));
      if (goal === "launched") return launchedOutcome(await active(fleet, unit, patience), machines);
      return placedOutcome(unit, goal, machines);
    });
  };
}

export const handleSubmit: Handler = raise("submit", "inactive");
export const handleLoad: Handler = raise("load", "loaded");
export const handleStart: Handler = raise("start", "launched");
