/** `agent unit destroy`. A unit that is not there is not an error: the wish is fulfilled (fleet.md 2.4). */
import type { Handler } from "../command.ts";
import { connectFleet } from "../fleet-connect.ts";
import { showEach } from "./each.ts";
import { Patience } from "./patience.ts";
import { unitWord } from "./unit-name.ts";
import { absent } from "./wait.ts";

export const handleDestroy: Handler = async (given, terminal) => {
  const fleet = await connectFleet(given, terminal);
  const patience = new Patience(given);
  terminal.progress?.("Waiting for the units to be removed");
  return showEach(given.list("unit"), { given, terminal }, async (word) => {
    const { name } = unitWord(word);
    if (!(await fleet.remove(name))) {
      const text = given.program === "fleetctl" ? undefined : `Unit ${name} does not exist`;
      return { text, json: { name, existed: false } };
    }
    if (patience.block) await absent(fleet, name, patience);
    return { text: `Destroyed ${name}`, json: { name, existed: true } };
  });
};
