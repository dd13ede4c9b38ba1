/** `agent machine list`. */
import type { Handler } from "../command.ts";
import { connectFleet } from "../fleet-connect.ts";
import { table } from "../table.ts";

export const handleMachineList: Handler = async (given, terminal) => {
  const fleet = await connectFleet(given, terminal);
  const [listed, names] = await Promise.all([fleet.machines(), fleet.names()]);
  const machines = listed.map((machine) => ({ ...machine, name: names.get(machine.id) ?? "" }));
  if (given.text("output") === "json") {
    terminal.out(`${JSON.stringify(machines, null, 2)}\n`);
    return 0;
  }
  const rows = machines.map((machine) => [
    machine.id,
    machine.primaryIP ?? "",
    metadataText(machine.metadata ?? {}),
    machine.name,
  ]);
  terminal.out(table(["MACHINE", "IP", "METADATA", "NAME"], rows));
  return 0;
};

/** `k=v,k=v` by key, as fleetctl prints it. */
export function metadataText(metadata: Readonly<Record<string, string>>): string {
  return Object.entries(metadata)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${key}=${value}`)
    .join(",");
}
