/** Refuses a slot whose data is on several hosts, or on a host that its replica cannot use. */
import type { ServiceError } from "../../../../../cluster/records/core/service-error.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import type { Volume } from "../../../../spec/model/volumes.ts";
import { isHostPath, volumeId } from "../../../../spec/model/volumes.ts";
import { invalid } from "../guards.ts";
import type { Command } from "./comparison.ts";
import { areKeptApart, fits } from "./placement.ts";

export function assertOneHost(
  spec: ServiceSpec,
  slot: number,
  { placement, orphans = [] }: Pick<Command, "placement" | "orphans">,
): void {
  const { cluster, records } = placement;
  const { specs, mounts, directories } = placement.groupOf(spec, slot);
  const refusal = (problem: string): ServiceError => invalid(spec, "volumes", `${spec.name} ${problem}`);
  const move = (volume: Volume, host: string): string =>
    `agent volume move ${volumeId(volume)} --to ${host}${isHostPath(volume) ? " --already-copied" : ""}`;
  const isDraining = ({ machine }: Volume): boolean =>
    cluster.table.machines.get(machine)?.report.machine.draining === true;
  // The advice should move a named volume, which the agent can copy, to a host that can take it.
  const takesAll = (host: Volume): boolean =>
    !isDraining(host) &&
    specs.every((each) => fits(each, host.machine, cluster)) &&
    directories.every((each) => (records.on(host.machine, each) ?? each) === each);
  const first = directories.find(isHostPath) ?? directories.find(takesAll) ?? directories[0];
  if (!first) {
    const others = specs.slice(1).filter(({ name }) => !orphans.includes(name));
    if (others.length === 0 || !areKeptApart([spec, ...others], cluster)) return;
    throw refusal(
      `shares a volume with ${others[0]!.name}, but no host meets the placement constraints of all its users; change them`,
    );
  }
  const away = directories.find(({ machine }) => machine !== first.machine);
  const [blocker] = directories.flatMap(
    (each) => (each.machine !== first.machine && records.on(first.machine, each)) || [],
  );
  if (blocker)
    throw refusal(
      `needs its volumes on ${first.host}, which has the ${blocker.name} of slot ${blocker.slot}; first run ${move(blocker, "HOST")}`,
    );
  if (away)
    throw refusal(
      `needs volumes on both ${first.host} and ${away.host}; first run ${isDraining(first) ? `agent machine undrain ${first.host} and ` : ""}${move(away, first.host)}`,
    );
  const [twin] = mounts.flatMap((mount) => (mount.directory ? [] : (records.on(first.machine, mount) ?? [])));
  if (twin)
    throw refusal(
      `needs a new ${twin.name} for slot ${slot} on ${first.host}, which has that of slot ${twin.slot}; first run ${move(twin, "HOST")}`,
    );
  if (fits(spec, first.machine, cluster) === false)
    throw refusal(
      `has its volume on ${first.host}, which the placement constraints exclude; allow both hosts, run ${move(first, "HOST")}, and deploy this again`,
    );
}
