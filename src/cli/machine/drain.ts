/** `agent machine drain` and `undrain`. Draining is dynamic metadata, so that it shows in the list of machines (fleet.md 1.6). */

import { setTimeout as sleep } from "node:timers/promises";
import type { VolumeMove } from "../../apps/data/volumes/core/views.ts";
import { messageOf } from "../../base/errors.ts";
import { escaping } from "../../base/printable.ts";
import type { HostDrain } from "../../cluster/status/core/drain.ts";
import { undrainEffect } from "../../cluster/status/core/drain.ts";
import { drainingKey } from "../../units/core/report.ts";
import type { ApiClient } from "../client.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { durationMs } from "../duration.ts";
import { failure, unlessFailed } from "../errors.ts";
import { FleetApi } from "../fleet-api.ts";
import type { CommandContext } from "../operation/follow.ts";
import { forSteps, show } from "../output.ts";
import { throughOutage } from "../response-errors.ts";
import type { Terminal } from "../terminal.ts";
import { each } from "../unit/each.ts";
import { findMachine } from "./find.ts";
import { namesIn, optionalStatus } from "./names.ts";
import { drainProgress, type Occupant, replicasOn, reportedDrain } from "./occupants.ts";
import { knownVolumes, moveVolumesOff } from "./volumes.ts";

const pollMs = 500;
const problemsTimeoutMs = 2000;

/** A machine's entry in the JSON output. */
interface Result {
  /** Absent if no machine matches `name`. */
  id?: string;
  name: string;
  draining?: boolean;
  /** Absent if the cluster records no operation for it. */
  operation?: number;
  /** Only with --wait. */
  drained?: boolean;
  /** Only with --wait, if the leader has said. */
  maySwitchOff?: boolean;
  staying?: readonly Occupant[];
  /** Only with --move-volumes. */
  volumes?: readonly VolumeMove[];
  error?: string;
}

export const handleDrain: Handler = async (given, terminal) => {
  const timeoutMs = durationMs("timeout", given.text("timeout")) || Number.POSITIVE_INFINITY;
  const client = await connect(given, terminal);
  const steps = forSteps(given, terminal);
  const { code, results } = await setDraining(true, { client, given, terminal: steps });
  const accepted = results.filter(({ draining }) => draining);
  for (const { id } of given.flag("force") ? accepted : [])
    await client.call("POST /argosy/v1/machines/:id/stop-members", { params: { id: id! } });
  const movesVolumes = given.flag("move-volumes");
  const moves = movesVolumes ? await moveVolumesOff(accepted, { client, given, terminal }) : [];
  for (const [index, volumes] of moves.entries()) accepted[index]!.volumes = volumes;
  const volumes = movesVolumes ? [] : await knownVolumes(client);
  const later = await eachResult(accepted, steps, async (result) => {
    const id = result.id!;
    const label = result.name || id;
    const printed = new Set<string>();
    const printWaiting = (occupants: readonly Occupant[]): void => {
      for (const { unit, waitsFor } of occupants) {
        if (!waitsFor || printed.has(unit)) continue;
        printed.add(unit);
        steps.out(escaping`${unit} keeps running for now, because ${waitsFor}; --force stops it anyway\n`);
      }
    };
    const printStaying = (occupants: readonly Occupant[]): void => {
      printWaiting(occupants);
      result.staying = occupants.filter(({ staysBecause }) => staysBecause !== null);
      for (const { unit, staysBecause } of result.staying)
        steps.out(escaping`${unit} stays on ${result.name || id.slice(0, 8)}: ${staysBecause!}\n`);
      const named = volumes.filter((each) => each.machineId === id && each.type === "named" && !each.standby);
      if (named.length > 0)
        steps.out(
          escaping`To move ${named.map((volume) => volume.id).join(", ")} too, run agent machine drain ${label} --move-volumes\n`,
        );
    };
    if (!given.flag("wait")) {
      // The drain has been accepted, so failing to list the replicas must not fail the command.
      printStaying((await unlessFailed(replicasOn(id, client))) ?? []);
      const drain = await unlessFailed(recordedDrain(id, client));
      if (!drain?.operation) return undefined;
      result.operation = drain.operation;
      return `To see when ${label} may be switched off, run agent operation follow ${drain.operation}`;
    }
    for (const end = performance.now() + timeoutMs; ; await sleep(pollMs)) {
      const { occupants, isDrained, drain } = await throughOutage(() => drainProgress(id, client));
      const moving = occupants.filter(({ staysBecause }) => staysBecause === null).map(({ unit }) => unit);
      printWaiting(occupants);
      terminal.progress?.(`Draining ${label}; units left to move: ${moving.length}`);
      if (!isDrained && performance.now() < end) continue;
      printStaying(occupants);
      const unmoved = result.volumes?.filter(({ host }) => host === null).map(({ volume }) => volume) ?? [];
      result.drained = isDrained && unmoved.length === 0;
      if (drain) result.maySwitchOff = drain.maySwitchOff;
      if (drain?.operation) result.operation = drain.operation;
      if (result.drained) return `Machine ${drain?.text ?? `${label} is drained`}`;
      if (isDrained)
        throw failure(
          `machine ${label} still has ${unmoved.join(", ")}; fix the errors above, and run this command again`,
        );
      const state = moving.length > 0 ? `still runs ${moving.join(", ")}` : "is not drained";
      throw failure(
        `machine ${label} ${state} after ${given.text("timeout")}; the drain continues, and agent service explain shows what it waits for`,
      );
    }
  });
  show(given, terminal, results, () => "");
  return code || later || Number(accepted.some((result) => result.volumes?.some(({ error }) => error)));
};

/** The leader starts the operation a moment after it has seen the metadata. */
async function recordedDrain(machine: string, client: ApiClient): Promise<HostDrain | null> {
  const drain = await reportedDrain(machine, client);
  if (drain?.operation !== null) return drain;
  await sleep(pollMs);
  return reportedDrain(machine, client);
}

export const handleUndrain: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const steps = forSteps(given, terminal);
  const { code, results } = await setDraining(false, { client, given, terminal: steps });
  show(given, terminal, results, () => "");
  return code;
};

async function setDraining(
  draining: boolean,
  { client, given, terminal }: CommandContext,
): Promise<{ code: number; results: Result[] }> {
  const fleet = new FleetApi(client);
  const status = await optionalStatus(client);
  const names = namesIn(status);
  const faulty = draining ? [] : await faultyHosts(client);
  const results = given.list("machine").map((name): Result => ({ name }));
  const code = await eachResult(results, terminal, async (result) => {
    const id = await findMachine(result.name, client);
    await fleet.setMetadata(id, [[drainingKey, draining ? "true" : ""]]);
    Object.assign(result, { id, name: names.get(id) ?? "", draining });
    const machine = `Machine ${result.name || id}`;
    if (draining)
      return `${machine} is draining: it accepts no new units, and its units move if they fit elsewhere`;
    if (faulty.includes(result.name))
      return `${machine} is listed as faulty, and returns as soon as its checks pass; see agent status`;
    if (status.hosts?.some(({ machineId, state }) => machineId === id && state === "down"))
      return `${machine} is down, and accepts units again when it returns`;
    return `${machine} accepts units again. ${undrainEffect}`;
  });
  return { code, results };
}

/** Empty if the server has no list of problems, or cannot get it. */
async function faultyHosts(client: ApiClient): Promise<string[]> {
  const listed = await unlessFailed(client.call("GET /argosy/v1/problems", { timeoutMs: problemsTimeoutMs }));
  return listed?.problems.filter(({ kind }) => kind === "host-faulty").map(({ subject }) => subject) ?? [];
}

/** Like `each`, and records a failure in its result. */
function eachResult(
  results: readonly Result[],
  terminal: Terminal,
  work: (result: Result) => Promise<string | undefined>,
): Promise<number> {
  return each(results, terminal, (result) =>
    work(result).catch((error: unknown) => {
      result.error = messageOf(error);
      throw error;
    }),
  );
}
