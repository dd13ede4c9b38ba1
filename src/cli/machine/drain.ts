/** `agent machine drain` and `undrain`: dynamic metadata, so that everybody sees it in the list of machines (fleet.md 1.6). */
import { drainingKey } from "../../units/core/report.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { FleetApi } from "../fleet-api.ts";
import { each } from "../unit/each.ts";
import { findMachine } from "./find.ts";

const handler =
  (value: "true" | "", told: string): Handler =>
  async (given, terminal) => {
    const client = await connect(given, terminal);
    const fleet = new FleetApi(client);
    return each(given.list("machine"), terminal, async (word) => {
      const id = await findMachine(word, client);
      await fleet.setMetadata(id, [[drainingKey, value]]);
      return `Machine ${id} ${told}`;
    });
  };

export const handleDrain = handler(
  "true",
  "is draining: it accepts no new units, and its units move if they fit elsewhere",
);
export const handleUndrain = handler("", "accepts units again");
