/** `agent unit explain`: why a unit is where it is, or nowhere, machine by machine. */

import { escaping } from "../../base/printable.ts";
import type { UnitExplanation } from "../../units/core/explain.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure } from "../errors.ts";
import { uniqueNames } from "../machine/names.ts";
import { show } from "../output.ts";
import { table } from "../table.ts";
import { unitWord } from "./unit-name.ts";

export const handleExplain: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const { name } = unitWord(given.text("unit"));
  const explanation = await client.find("GET /argosy/v1/units/:name/explain", { params: { name } });
  if (explanation === null) throw failure(`unit ${name} not found`);
  return show(given, terminal, explanation, () => sentences(explanation));
};

function sentences({ unit, desiredState, machineId, reason, machines }: UnitExplanation): string {
  const names = uniqueNames(machines);
  const named = (text: string): string => text.replace(/\b[0-9a-f]{32}\b/g, (id) => names.get(id) ?? id);
  const where = machineId === null ? "" : ` on ${names.get(machineId) ?? machineId}`;
  const head = escaping`${unit} should be ${desiredState}${where}: ${named(reason)}\n`;
  if (machines.length === 0) return head;
  const rows = machines.map(({ id, name, units, obstacle }) => [
    id.slice(0, 8),
    name,
    String(units),
    named(obstacle ?? (id === machineId ? "assigned" : "eligible")),
  ]);
  return `${head}\n${table(["MACHINE", "NAME", "UNITS", "VERDICT"], rows)}`;
}
