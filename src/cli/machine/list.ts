/** `agent machine list`. */
import type { HostStatus } from "../../cluster/status/document.ts";
import { roleNameOf } from "../../cluster/trust/core/records.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { FleetApi } from "../fleet-api.ts";
import { show } from "../output.ts";
import { columns } from "../table.ts";
import { namesIn, optionalStatus } from "./names.ts";

/** Programs take the JSON for the machines that can run units, so only the table has the hosts that do not report. */
export const handleMachineList: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const [listed, status] = await Promise.all([new FleetApi(client).machines(), optionalStatus(client)]);
  const { hosts = [] } = status;
  const names = namesIn(status);
  const machines = listed.map((machine) => {
    const host = hosts.find(({ machineId }) => machineId === machine.id);
    return { ...machine, name: names.get(machine.id) ?? "", ...(host && hostFields(host)) };
  });
  const others = hosts
    .filter(({ machineId }) => !listed.some(({ id }) => id === machineId))
    .map((host) => ({
      id: host.machineId,
      primaryIP: host.address,
      metadata: {},
      name: host.name,
      ...hostFields(host),
    }));
  return show(given, terminal, machines, () =>
    columns([...machines, ...others], {
      MACHINE: ({ id }) => id,
      IP: ({ primaryIP }) => primaryIP,
      METADATA: ({ metadata }) => metadataText(metadata ?? {}),
      NAME: ({ name }) => name,
      ROLE: ({ role }) => role,
      STATE: ({ id, name }) => {
        const host = hosts.find((each) => (id ? each.machineId === id : each.name === name));
        return host && hostStateText(host);
      },
    }),
  );
};

function hostFields(host: HostStatus) {
  const { state, needsReboot, drain } = host;
  return { role: roleNameOf(host), state, needsReboot, drain };
}

/** Such as `up, drained, needs a reboot`. */
export function hostStateText(
  { state, needsReboot, isRebooting, drain }: HostStatus,
  isFaulty = false,
): string {
  const words: string[] = [state === "up" && isFaulty ? "faulty" : state];
  if (isRebooting) return `${words[0]}, rebooting`;
  if (drain) words.push(drain.state === "drained" ? "drained" : "draining");
  if (needsReboot) words.push("needs a reboot");
  return words.join(", ");
}

/** `k=v,k=v` by key, as fleetctl prints it. */
export function metadataText(metadata: Readonly<Record<string, string>>): string {
  return Object.entries(metadata)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${key}=${value}`)
    .join(",");
}
