/** `agent machine drain` and `undrain`. Draining is dynamic metadata, so that it shows in the list of machines (fleet.md 1.6). */
import { setTimeout as sleep } from "node:timers/promises";
import { escaping } from "../../base/printable.ts";
import { drainingKey } from "../../units/core/report.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { durationMs } from "../duration.ts";
import { CliError, failure } from "../errors.ts";
import { FleetApi } from "../fleet-api.ts";
import { throughOutage } from "../service/api.ts";
import type { Terminal } from "../terminal.ts";
import { each } from "../unit/each.ts";
import { findMachine } from "./find.ts";
import { type Occupant, occupantsOf, replicasOn } from "./occupants.ts";

const pollMs = 500;

export const handleDrain: Handler = async (given, terminal) => {
  const timeoutMs = durationMs("timeout", given.text("timeout")) || Number.POSITIVE_INFINITY;
  const client = await connect(given, terminal);
  const { code, ids } = await setDraining("true", client, given, terminal);
  const printStaying = (id: string, occupants: readonly Occupant[]): void => {
    for (const { unit, staysBecause } of occupants)
      if (staysBecause !== null)
        terminal.out(escaping`${unit} stays on ${id.slice(0, 8)}: ${staysBecause}\n`);
  };
  const later = await each(ids, terminal, async (id) => {
    if (!given.flag("wait")) {
      // The drain has been accepted, so failing to list the replicas must not fail the command.
      printStaying(
        id,
        await replicasOn(id, client).catch((error) =>
          error instanceof CliError ? [] : Promise.reject(error),
        ),
      );
      return undefined;
    }
    for (const end = performance.now() + timeoutMs; ; await sleep(pollMs)) {
      const occupants = await throughOutage(() => occupantsOf(id, client));
      const moving = occupants.filter(({ staysBecause }) => staysBecause === null).map(({ unit }) => unit);
      if (moving.length > 0 && performance.now() < end) continue;
      printStaying(id, occupants);
      if (moving.length === 0) return `Machine ${id} is drained`;
      throw failure(
        `machine ${id} still runs ${moving.join(", ")} after ${given.text("timeout")}; the drain continues, and agent service explain shows what it waits for`,
      );
    }
  });
  return code || later;
};

export const handleUndrain: Handler = async (given, terminal) =>
  (await setDraining("", await connect(given, terminal), given, terminal)).code;

async function setDraining(
  value: "true" | "",
  client: ApiClient,
  given: Arguments,
  terminal: Terminal,
): Promise<{ code: number; ids: string[] }> {
  const effect = value
    ? "is draining: it accepts no new units, and its units move if they fit elsewhere"
    : "accepts units again";
  const ids: string[] = [];
  const code = await each(given.list("machine"), terminal, async (word) => {
    const id = await findMachine(word, client);
    await new FleetApi(client).setMetadata(id, [[drainingKey, value]]);
    ids.push(id);
    return `Machine ${id} ${effect}`;
  });
  return { code, ids };
}
