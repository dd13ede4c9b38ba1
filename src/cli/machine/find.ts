/** The machine that a word means: its id or the beginning of that, or its name or address as `agent status` shows them. */

import { hostsNamed } from "../../base/host-name.ts";
import type { MachineStatus } from "../../cluster/status/document.ts";
import type { ApiClient } from "../client.ts";
import { failure } from "../errors.ts";
import { FleetApi } from "../fleet-api.ts";

/**
 * Also finds hosts that do not report, and machines that are gone but still have units. A host that does not report
 * counts only if no other has that name or address, unless `withDown` is set. Throws `cli.failed` unless exactly one fits.
 */
export async function findMachine(
  word: string,
  client: ApiClient,
  { withDown = false } = {},
): Promise<string> {
  const fleet = new FleetApi(client);
  const [machines, units] = await Promise.all([fleet.machines(), fleet.units()]);
  const ids = new Set([
    ...machines.map(({ id }) => id),
    ...units.flatMap(({ machineID }) => machineID ?? []),
  ]);
  if (ids.has(word)) return word;
  // An endpoint that serves only fleet's API has no status, and so no names.
  const status = await client.optional("GET /argosy/v1/status");
  const reporting = status?.machines ?? [];
  const hosts = (status?.hosts ?? [])
    .filter(({ machineId }) => machineId !== "")
    .map(({ machineId, name, address }) => ({ id: machineId, name, ip: address }));
  const others = withDown || matches(word, reporting, []).size === 0 ? hosts : [];
  const fitting = matches(word, [...reporting, ...others], [...ids, ...others.map(({ id }) => id)]);
  const [first] = fitting;
  // An empty word is a script's variable without a value, not the beginning of all.
  if (first === undefined || word === "")
    throw failure(`machine "${word}" not found; see agent machine list`);
  if (fitting.size > 1)
    throw failure(`machine ${word} is ambiguous: it matches ${fitting.size} machines; use the full ID`);
  if (!withDown && status?.hosts?.some(({ machineId, isWitness }) => isWitness && machineId === first))
    throw failure(`${word} is a witness, which runs nothing; choose another host`);
  return first;
}

function matches(
  word: string,
  listed: readonly Pick<MachineStatus, "id" | "name" | "ip">[],
  ids: readonly string[],
): Set<string> {
  const named = [...hostsNamed(word, listed, ({ name }) => name), ...listed.filter(({ ip }) => ip === word)];
  // A name such as "db" may be the beginning of another machine's id, too. Neither wins.
  return new Set([...named.map(({ id }) => id), ...ids.filter((id) => id.startsWith(word))]);
}
