/** `restart`: one stop and one start of each unit, one unit after the other, so that of several copies some are always there. */
import type { Handler } from "../command.ts";
import { failure } from "../errors.ts";
import { isGlobal } from "../fleet-api.ts";
import { connectFleet } from "../fleet-connect.ts";
import { type Outcome, showEach } from "./each.ts";
import { Patience } from "./patience.ts";
import { launchedOutcome, Machines, unitOutcome } from "./place.ts";
import { unitWord } from "./unit-name.ts";
import { sameUnit } from "./unit-source.ts";
import { active, ended, reached, runningState } from "./wait.ts";

export const handleRestart: Handler = async (given, terminal) => {
  const fleet = await connectFleet(given, terminal);
  const machines = new Machines(fleet, given.program);
  const restart = async (word: string, patience: Patience): Promise<Outcome> => {
    const { name, template } = unitWord(word);
    const unit = await fleet.unit(name);
    if (!unit) throw failure(`unit ${name} not found`);
    if (unit.desiredState === "inactive") throw failure(`Unable to restart unit ${name} in state inactive`);
    const model = template && given.program !== "fleetctl" ? await fleet.unit(template.name) : undefined;
    if (model && !sameUnit(model.options ?? [], unit.options ?? [])) {
      terminal.complain(
        `agent: unit ${name} keeps its own file, which differs from ${model.name}; ` +
          `to update it, run "agent unit start --replace ${name}" in the template's directory`,
      );
    }
    const global = isGlobal(unit);
    if (unit.desiredState === "launched") {
      const seesEachOrder = await fleet.settled(name, 0);
      await patience.answer(() => fleet.put(name, { desiredState: "loaded" }));
      // A fleetd overlooks what is taken back at once. Else nothing is waited for: whatever ends this command, the unit must not stay stopped.
      if (!seesEachOrder && !global && patience.block) await reached(fleet, name, "loaded", patience);
    } else if (await runningState(fleet, name)) {
      // Another unit has started it. Launching it would keep that process.
      await patience.answer(() => fleet.put(name, { desiredState: "loaded", stop: true }));
      await ended(fleet, name, patience);
    }
    await patience.answer(() => fleet.put(name, { desiredState: "launched" }));
    if (global) return unitOutcome(name, null, `Triggered global unit ${name} restart`);
    if (!patience.block) return unitOutcome(name, null, `Triggered unit ${name} restart`);
    const restarted = await reached(fleet, name, "launched", patience);
    return launchedOutcome(await active(fleet, restarted, patience), machines);
  };
  return showEach(given.list("unit"), { given, terminal, isSerial: true }, (word) => {
    terminal.progress?.(`Restarting ${word}`);
    // Each unit gets the full timeout.
    return restart(word, new Patience(given));
  });
};
