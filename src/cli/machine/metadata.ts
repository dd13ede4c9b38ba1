/** `agent machine metadata`: metadata that is set while a machine runs (fleet.md 1.6), without a restart of its agent. */

import { escaping } from "../../base/printable.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { usageError } from "../errors.ts";
import { FleetApi } from "../fleet-api.ts";
import { show } from "../output.ts";
import { findMachine } from "./find.ts";
import { metadataText } from "./list.ts";

export const handleMetadata: Handler = async (given, terminal) => {
  const pairs = given.list("pair").map((pair) => {
    const [, key, value] = /^([A-Za-z0-9_.-]+)=(.*)$/s.exec(pair) ?? [];
    if (key === undefined)
      throw usageError(
        `invalid metadata "${pair}": use KEY=VALUE, or KEY= to unset a key; a key may contain only letters, digits and _ . -`,
      );
    return [key, value!] as const;
  });
  const client = await connect(given, terminal);
  const fleet = new FleetApi(client);
  const id = await findMachine(given.text("machine"), client);
  await fleet.setMetadata(id, pairs);
  const machine = (await fleet.machines()).find((each) => each.id === id);
  // The leader, who is asked, may not have seen the change yet.
  const metadata = Object.entries({ ...machine?.metadata, ...Object.fromEntries(pairs) });
  const shown = Object.fromEntries(metadata.filter(([, value]) => value !== ""));
  const name = (await fleet.names()).get(id) ?? "";
  return show(
    given,
    terminal,
    { id, name, metadata: shown },
    () => escaping`${id} ${metadataText(shown) || "-"}\n`,
  );
};
