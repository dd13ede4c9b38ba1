/** `agent machine reboot` and `reboot-window`. */
import { escaping } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { usageError } from "../errors.ts";
import { followOperation, resultOf } from "../operation/follow.ts";
import { forSteps, show, timeText } from "../output.ts";
import { findMachine } from "./find.ts";

export const handleReboot: Handler = async (given, terminal) => {
  const names = given.list("machine");
  if (given.flag("all") === names.length > 0) throw usageError("pass either machines or --all");
  const client = await connect(given, terminal);
  const machines = given.flag("all")
    ? await allMachines(client)
    : await Promise.all(names.map((name) => findMachine(name, client)));
  const started = await client.call("POST /argosy/v1/reboots", {
    body: { machines, dryRun: given.flag("dry-run") },
  });
  const lines = started.outages.length > 0 ? started.outages : ["No project will be down"];
  for (const line of [...lines, ...(started.emptied ?? [])])
    forSteps(given, terminal).out(escaping`${line}\n`);
  if (started.operation !== null)
    resultOf(await followOperation(started.operation, { client, given, terminal }));
  return show(given, terminal, started, () => "");
};

/** Hosts that are down count, so that the leader refuses. A witness follows no order to reboot. */
async function allMachines(client: ApiClient): Promise<string[]> {
  const { machines, hosts } = await client.call("GET /argosy/v1/status");
  const joined = hosts.flatMap(({ machineId, isWitness }) => (isWitness || !machineId ? [] : machineId));
  return [...new Set([...machines.map(({ id }) => id), ...joined])];
}

export const handleRebootWindow: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const schedule = given.maybe("schedule");
  const body = schedule === undefined ? {} : { schedule: schedule === "off" ? "" : schedule };
  const window = await client.call("POST /argosy/v1/reboot-window", { body });
  return show(given, terminal, window, () =>
    window.next === null
      ? "No reboot window is set\n"
      : escaping`Hosts that need a reboot get one at ${window.schedule!}; next at ${timeText(window.next)}\n`,
  );
};
