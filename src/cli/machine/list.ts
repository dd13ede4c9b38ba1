/** `agent machine list`. */
import type { Handler } from "../command.ts";
import { connectFleet } from "../fleet-connect.ts";
import { showList } from "../output.ts";

export const handleMachineList: Handler = async (given, terminal) => {
  const fleet = await connectFleet(given, terminal);
  const [listed, names] = await Promise.all([fleet.machines(), fleet.names()]);
  const machines = listed.map((machine) => ({ ...machine, name: names.get(machine.id) ?? "" }));
  return showList(given, terminal, machines, {
    MACHINE: ({ id }) => id,
    IP: ({ primaryIP }) => primaryIP,
    METADATA: ({ metadata }) => metadataText(metadata ?? {}),
    NAME: ({ name }) => name,
  });
};

/** `k=v,k=v` by key, as fleetctl prints it. */
export function metadataText(metadata: Readonly<Record<string, string>>): string {
  return Object.entries(metadata)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${key}=${value}`)
    .join(",");
}
