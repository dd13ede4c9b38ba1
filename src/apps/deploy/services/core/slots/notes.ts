/** What the user should know about a service's directories after a command. None of it is a loss, which losses.ts refuses. */
import { isGone } from "../../../../../units/core/host-state.ts";
import type { Command, Comparison, Entry } from "../../../../rollout/controller/core/slots/comparison.ts";
import { otherWritersOf, writesTo } from "../../../../rollout/controller/core/slots/handover.ts";
import { areKeptApart } from "../../../../rollout/controller/core/slots/placement.ts";
import { savedPathOf } from "../../../../spec/model/image-data.ts";
import { writtenPathsOf } from "../../../../spec/model/mounts.ts";
import { localName } from "../../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import { isHostPath, isSameName, waysOut } from "../../../../spec/model/volumes.ts";

export function* notesOf({ after, entries }: Comparison, command: Command): Generator<string> {
  for (const entry of entries) {
    if (entry.outcome === "imported")
      yield `${entry.directory!.imported!.path} on ${entry.directory!.host} is copied to ${entry.id}, so first stop any program outside this project that writes there; if the deploy fails, writes after the copy stay in the volume only`;
    else if (entry.outcome === "new") yield* aboutNew(entry, command);
    else if (entry.isGained) yield* aboutGained(entry, after, command);
    if (entry.isGained) yield* aboutOtherWriters(entry, after, command);
  }
  const [written] = command.onlyScales || after.replicas === 0 ? [] : writtenPathsOf(after);
  if (written && after.rollout.order === "start-first")
    yield `it stops first, because it writes to ${written.source}; if every host has the same ${written.source}, add it to SharedPaths=`;
}

function* aboutNew(entry: Entry, { placement }: Command): Generator<string> {
  const left = placement.cluster.catalog
    .volumes(entry.owner)
    ?.volumes.find((each) => isSameName(each, entry) && each.slot === entry.slot);
  if (left && left.machine !== entry.machine && !isHostPath(left))
    yield `${entry.id} is created anew; its directory on ${left.host} is not used, because that host is not eligible and no replica was healthy there`;
}

function* aboutGained(entry: Entry, after: ServiceSpec, { placement, specs }: Command): Generator<string> {
  const { directory } = entry;
  if (!directory) return;
  if (directory.imported) yield `it uses ${entry.id}, and ${directory.imported.path} is not copied again`;
  if (isGone(directory.machine, placement.cluster))
    yield `it waits for ${directory.host}, which is down and has ${entry.id}; if that host will not return, turn it off and ${waysOut(directory)}`;
  if (directory.hasData && directory.services.length === 0 && !directory.task && !savedPathOf(directory))
    yield `it uses ${entry.id}, which was found on ${directory.host} without a record; check agent volume list`;
  const former = directory.services.findLast((name) =>
    specs.some((spec) => spec.name === name && spec.replicas === 0),
  );
  const hasNewName = after.container && !after.container.hostName && !directory.services.includes(after.name);
  if (former && hasNewName && !isHostPath(entry))
    yield `its host name is no longer ${localName(former)}; if the program files its data under that name, as RabbitMQ does, set the old one with hostname`;
}

/** A service of an inactive profile keeps running, although the file may mean it as an alternative to this one. */
function* aboutOtherWriters(entry: Entry, after: ServiceSpec, command: Command): Generator<string> {
  const { application, placement, specs } = command;
  if (!application?.compose || !writesTo(after, entry)) return;
  for (const { spec } of otherWritersOf(after, placement.cluster.catalog)) {
    const isLeftRunning =
      spec.mode === "service" && spec.replicas !== 0 && !specs.some(({ name }) => name === spec.name);
    if (isLeftRunning && writesTo(spec, entry) && !areKeptApart([spec, after], placement.cluster))
      yield `${spec.name} is not part of this deploy, and still writes to ${entry.id}; if they cannot share it, run agent service scale ${spec.name} 0`;
  }
}
