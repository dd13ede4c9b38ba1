/** The results of compare.ts with which a replica may not find the data that the user expects. */
import { isGone, isReporting } from "../../../../units/core/host-state.ts";
import { savedPathOf } from "../../../spec/image-data.ts";
import {
  dataMountsOf,
  failsOver,
  isData,
  mayHoldData,
  plainPathsOf,
  sharesVolume,
  slotPathsOf,
  writtenPathsOf,
} from "../../../spec/mounts.ts";
import { localName, projectOf } from "../../../spec/names.ts";
import { isNamedVolume, type ServiceSpec } from "../../../spec/spec.ts";
import {
  asPrefix,
  isHostPath,
  isSameName,
  nameOfMount,
  overlaps,
  type Volume,
  volumeId,
  waysOut,
} from "../../../spec/volumes.ts";
import { type Cluster, hostName } from "../observe.ts";
import { constraintsOf } from "../template.ts";
import type { Command, Comparison, Entry } from "./comparison.ts";
import { hostOfImageData, type PathSearch } from "./first-hosts.ts";
import { looksAlike, otherWritersOf, writesTo } from "./handover.ts";
import { areKeptApart, fits, isEligible, latestSpec, slotsUpTo } from "./placement.ts";

const bothSettings =
  'give the volume "x-argosy: {Sharing: shared}" for one directory and one host, or "Sharing: per-replica" for one each (as a mount option: sharing=shared or sharing=per-replica)';

export function* warningsOf(comparison: Comparison, command: Command): Generator<string> {
  const { after, entries } = comparison;
  for (const entry of entries) {
    if (entry.outcome === "unused") yield* aboutUnused(entry, after, command);
    else if (entry.outcome === "new") yield* aboutNew(entry, comparison, command);
    else if (entry.outcome === "imported")
      yield `${entry.directory!.imported!.path} on ${entry.directory!.host} is copied to ${entry.id}, so first stop any program outside this project that writes there; if the deploy fails, writes after the copy stay in the volume only`;
    else if (entry.isGained) yield* aboutGained(entry, after, command);
    if (entry.isGained)
      yield* (isHostPath(entry) ? aboutGainedPath : aboutOtherWriters)(entry, after, command);
  }
  yield* aboutLeftPaths(comparison, command);
  if (!command.onlyScales) yield* aboutHiddenData(comparison, command);
  if (after.replicas !== 0) yield* aboutPaths(comparison, command);
}

/** Only a new volume starts with the data in the image's VOLUME that it covers. */
function* aboutHiddenData({ after, entries }: Comparison, { placement }: Command): Generator<string> {
  for (const { paths } of placement.cluster.catalog.state(after.name)?.imageData ?? [])
    for (const { source, target } of after.volumes) {
      const isNew = entries.some((each) => each.target === target && each.outcome === "new");
      if (!isNew && paths.some((path) => asPrefix(path).startsWith(asPrefix(target))))
        yield `its present data in ${target} is in no volume, and ${source} takes its place; agent volume list then shows a saved copy`;
    }
}

/** Scaling down needs no warning, and neither does a volume that another service of the deploy has. */
function* aboutUnused(entry: Entry, after: ServiceSpec, { specs, placement }: Command): Generator<string> {
  const keepsIt = (spec: ServiceSpec): boolean =>
    placement.mountsOf(spec, entry.slot).some(({ directory }) => directory === entry.directory);
  const next = after.volumes.find(({ target }) => asPrefix(target) === asPrefix(entry.target));
  if (next?.importFrom && asPrefix(next.importFrom) === asPrefix(entry.name)) return;
  if (!entry.directory!.hasData || keepsIt(after) || (!next && specs.some(keepsIt))) return;
  const taker = specs.find(keepsIt);
  const wayBack =
    after.primary && Number(after.replicas) > 1 && next
      ? "but falls behind the primary"
      : `and agent service rollback ${after.name} returns to it`;
  const fate = taker ? `${taker.name} has that data` : `that data is kept, ${wayBack}`;
  const instead = next && (isData(after, next) ? "" : `, but ${next.source}, which can be empty on its host`);
  yield `it no longer mounts ${entry.id} at ${entry.target}${instead ?? ", and starts without its files"}; ${fate}`;
}

function* aboutNew(
  entry: Entry,
  { before, after, entries }: Comparison,
  command: Command,
): Generator<string> {
  const { catalog } = command.placement.cluster;
  const stored = catalog.volumes(entry.owner)?.volumes.filter((each) => isSameName(each, entry)) ?? [];
  const left = stored.find(({ slot, machine }) => slot === entry.slot && machine !== entry.machine);
  if (left && !isHostPath(left))
    yield `${entry.id} starts empty; its earlier directory on ${left.host} is not used, because that host is not eligible and no replica was healthy there`;
  const sibling = stored.find(({ slot }) => slot !== entry.slot);
  const slots = entries
    .filter((each) => each.outcome === "new" && isSameName(each, entry))
    .map(({ slot }) => slot);
  if (sibling)
    yield `${slots.length > 1 ? `slots ${listText(slots)} each get` : `slot ${slots} gets`} an empty volume at ${entry.target}, without the data of ${volumeId(sibling)}; ${bothSettings}`;
  const found = stored.find(({ copies }) => copies.some(({ cause }) => cause === "found"));
  if (found)
    yield `a host has data of ${entry.name} that the store did not know; see the copies in agent volume status ${volumeId(found)}`;
  // A service without replicas has no entries for its earlier mounts.
  const replaced = (before ? command.placement.mountsOf(before, 1) : []).find(
    ({ target, directory }) => asPrefix(target) === asPrefix(entry.target) && directory?.hasData,
  );
  const related =
    !sibling && entry.slot === 1 && (replaced?.directory ?? relatedVolume(entry, after, command));
  const path = before?.volumes.find(
    (mount) => !isNamedVolume(mount) && asPrefix(mount.target) === asPrefix(entry.target),
  );
  if (path && path.source !== entry.name && !related && !sibling && entry.slot === 1)
    yield `${entry.id} starts empty, without the files in ${path.source}`;
  if (related && !hostOfImageData(after.name, entry, command.placement.cluster))
    yield `${entry.id} starts empty; the data of ${volumeId(related)} stays on ${related.host}. To use it, undo this change, or copy it${isHostPath(entry) || isHostPath(related) ? "" : ` with agent volume export ${volumeId(related)} PATH and agent volume import`}`;
}

/** Data that the user may take the new volume for: the same file's in another project, or unused data of this service or name. */
function relatedVolume({ name }: Entry, after: ServiceSpec, command: Command): Volume | undefined {
  const { specs, application, orphans = [] } = command;
  const { catalog } = command.placement.cluster;
  const isFromFile = (service: string): boolean => {
    const { source, services = [] } = (catalog.state(service) ?? catalog.remains(service))?.provenance ?? {};
    const hasSameServices =
      services.length > 0 && services.every((each) => application?.services.includes(each));
    return (
      application?.compose === true &&
      (source === application.source || hasSameServices || looksAlike(after, latestSpec(service, catalog)))
    );
  };
  const isRelated = (volume: Volume): boolean => {
    const { services } = volume;
    const mountsIt = (spec: ServiceSpec | undefined): boolean =>
      Boolean(spec && command.placement.mountsOf(spec, 1).some((each) => isSameName(each, volume)));
    if (volume.name !== name && !services.some((each) => each === after.name || orphans.includes(each)))
      return false;
    const stays = (service: string): boolean =>
      !orphans.includes(service) && !specs.some((spec) => spec.name === service);
    const users = services.filter((each) => stays(each) && mountsIt(latestSpec(each, catalog)));
    return !specs.some(mountsIt) && (users.length === 0 || users.some(isFromFile));
  };
  const isVisible = ({ owner }: Volume): boolean =>
    !command.grant || projectOf(owner) === projectOf(after.name);
  const related = catalog
    .allVolumes()
    .filter((volume) => volume.hasData && isVisible(volume) && isRelated(volume));
  return (
    related.find((volume) => volume.name === name && localName(volume.owner) === localName(after.name)) ??
    related[0]
  );
}

function* aboutGained(entry: Entry, after: ServiceSpec, { placement, specs }: Command): Generator<string> {
  const { cluster, records } = placement;
  const { directory } = entry;
  if (!directory) return;
  if (directory.imported) yield `it uses ${entry.id}, and ${directory.imported.path} is not copied again`;
  if (isGone(directory.machine, cluster))
    yield `it waits for ${directory.host}, which is down and has ${entry.id}; if that host will not return, turn it off and ${waysOut(directory)}`;
  const others = records
    .instances(entry)
    .flatMap((each) => (each === directory ? [] : `${volumeId(each)} on ${each.host}`));
  if (directory.hasData && directory.services.length === 0 && !directory.task && !savedPathOf(directory))
    yield `it uses ${entry.id}, which was found on ${directory.host} without a record${others.length > 0 ? `; other data of that name is in ${listText(others)}` : ""}; check agent volume list`;
  const former = directory.services.findLast((name) =>
    specs.some((spec) => spec.name === name && spec.replicas === 0),
  );
  if (
    former &&
    after.container &&
    !after.container.hostName &&
    !isHostPath(entry) &&
    !directory.services.includes(after.name)
  )
    yield `its host name is no longer ${localName(former)}; if the program files its data under that name, as RabbitMQ does, set the old one with hostname`;
  const isOfOthers = (volume: Volume): boolean =>
    volume.slot > Number(after.replicas) &&
    specs.some(
      (spec) =>
        Number(spec.replicas) >= volume.slot &&
        placement.mountsOf(spec, volume.slot).some((each) => each.directory === volume),
    );
  const unseen = records.instances(entry).filter(isOfOthers);
  if (unseen.length > 0)
    yield `it does not see the files in ${listText(unseen.map(volumeId))}; ${bothSettings}`;
}

/** A service of an inactive profile keeps running, although the file may mean it as an alternative to this one. */
function* aboutOtherWriters(
  entry: Entry,
  after: ServiceSpec,
  { placement, specs, application }: Command,
): Generator<string> {
  if (!application?.compose || !writesTo(after, entry)) return;
  for (const { spec } of otherWritersOf(after, placement.cluster.catalog)) {
    const isLeftRunning =
      spec.mode === "service" && spec.replicas !== 0 && !specs.some(({ name }) => name === spec.name);
    if (isLeftRunning && writesTo(spec, entry))
      yield `${spec.name} is not part of this deploy, and still writes to ${entry.id}; if they cannot share it, run agent service scale ${spec.name} 0`;
  }
}

/** The slots that a volume takes away from the host on which they have written to a plain host path. */
function* aboutLeftPaths({ after, before = after }: Comparison, { placement }: Command): Generator<string> {
  const { cluster } = placement;
  const { pathHosts = {} } = cluster.catalog.state(after.name) ?? cluster.catalog.remains(after.name) ?? {};
  const paths = slotPathsOf(after).filter(({ source }) =>
    before.volumes.some((each) => each.source === source),
  );
  for (const slot of paths.length > 0 ? slotsUpTo(Number(after.replicas)) : []) {
    const from = pathHosts[slot];
    const to = placement.hostOf(after, slot);
    if (!from || !to || to === from) continue;
    const own = placement
      .mountsOf(before, slot)
      .filter((each) => each.slot === slot && each.directory?.services.includes(after.name));
    for (const { source } of paths.filter((path) => !own.some(({ name }) => name === path.source)))
      yield `slot ${slot} moves to its volume on ${hostName(to, cluster)}; what it wrote to ${source} on ${hostName(from, cluster)} stays there, so copy what you need`;
  }
}

function* aboutGainedPath(entry: Entry, after: ServiceSpec, command: Command): Generator<string> {
  const { placement, paths, specs } = command;
  const { cluster } = placement;
  const writers = writesTo(after, entry) ? otherWritersOf(after, cluster.catalog) : [];
  for (const { spec } of writers)
    if (
      spec.replicas !== 0 &&
      writesTo(spec, entry) &&
      !specs.some(({ name }) => name === spec.name) &&
      !areKeptApart([spec, after], cluster)
    )
      yield `${spec.name} also writes to ${entry.name}; a database cannot share its directory`;
  const filled = paths?.filled.get(entry.name);
  if (!paths || !filled || entry.directory?.hasData) return;
  const more = dataMountsOf(after).filter((each) => isHostPath(each) && each.name !== entry.name);
  const move = (host: string): string =>
    `agent volume move ${entry.id} --to ${host} --already-copied${more.length > 0 ? `; first make sure that it also has the current files of ${more.map(({ name }) => name).join(", ")}, which the move does not copy` : ""}`;
  const unchecked = uncheckedHosts(after, paths, cluster);
  if (unchecked.length > 0)
    yield `it may start with ${filled.length > 0 ? "the wrong" : "an empty"} ${entry.name}, because some hosts could not be checked for its files (${listText(unchecked)}); if the files are there, wait until that host is up and run ${move("HOST")}`;
  const others = filled
    .filter((id) => id !== entry.machine && fits(after, id, cluster))
    .map((id) => hostName(id, cluster))
    .sort();
  if (entry.machine && others.length > 0)
    yield `it uses ${entry.outcome === "new" ? "an empty" : "the files in"} ${entry.name} on ${hostName(entry.machine, cluster)}, and not those on ${listText(others)}; to use those, run ${move(others[0]!)}`;
}

/** Host paths that do not tie all replicas to the data. */
function* aboutPaths(
  { before, after }: Comparison,
  { placement, specs, onlyScales }: Command,
): Generator<string> {
  const optOut = (path: string): string => `if every host has the same ${path}, add it to SharedPaths=`;
  const [written] = onlyScales ? [] : writtenPathsOf(after);
  if (written && failsOver(after))
    yield `with Lost=, it may start on a host that lacks its data in ${written.source}; ${optOut(written.source)}`;
  else if (written && after.rollout.order === "start-first")
    yield `it stops first, because it writes to ${written.source}; ${optOut(written.source)}`;
  const earlier = before ? plainPathsOf(before).map(({ source }) => source) : [];
  for (const { source } of failsOver(after) ? [] : plainPathsOf(after))
    if (!earlier.includes(source))
      yield `a replica that has to change hosts, as in a drain, a volume move or a failure, leaves its files in ${source} behind; to prevent that, add the mount option sharing=${sharesVolume(after) ? "shared" : "per-replica"}; ${optOut(source)}`;
  if (specs.length === 1 && onlyScales && Number(after.replicas) <= Number(before?.replicas)) return;
  for (const mount of after.volumes.filter(
    (each) => !isNamedVolume(each) && each.source !== "/" && mayHoldData(after, each),
  )) {
    const path = nameOfMount(after.name, mount);
    const own = dataMountsOf(after).find((each) => isSameName(each, path));
    const isApart = (spec: ServiceSpec): boolean =>
      !own ||
      placement.hostOf(spec, 1) === undefined ||
      placement.hostOf(spec, 1) !== placement.hostOf(after, 1);
    const keeper = specs.find(
      (spec) =>
        placement.mountsOf(spec, 1).some((each) => overlaps(each, path) && each.owner !== own?.owner) &&
        isApart(spec),
    );
    if (keeper?.name === after.name)
      yield `only slot 1 stays with the data in ${path.name}, and the others may get an empty directory on their hosts; add the mount option sharing=shared to keep all on one host, or sharing=per-replica; ${optOut(path.name)}`;
    else if (keeper && after.replicas !== "all")
      yield `its ${path.name} may be empty or differ from that of ${keeper.name}, because they may run on different hosts; ${optOut(path.name)}`;
  }
}

/** The eligible hosts whose paths could not be searched. */
function uncheckedHosts(spec: ServiceSpec, { unchecked }: PathSearch, cluster: Cluster): string[] {
  const { table, catalog, now } = cluster;
  const known = [...table.machines.keys()].filter((id) => fits(spec, id, cluster));
  if (!known.some((id) => isReporting(id, cluster))) return [];
  const lost = new Map(table.lost(now).map(({ machine }) => [machine.id, machine]));
  const isPinned =
    constraintsOf(spec).machineId !== null || spec.constraints?.some((each) => each.startsWith("host="));
  return [...new Set([...unchecked.keys(), ...lost.keys()])]
    .filter((id) => {
      const machine = table.machines.get(id)?.report.machine ?? lost.get(id);
      return machine ? isEligible(spec, machine, catalog) : !isPinned;
    })
    .map((id) => unchecked.get(id) ?? hostName(id, cluster))
    .sort();
}

function listText(items: readonly (string | number)[]): string {
  return `${items.slice(0, 5).join(", ")}${items.length > 5 ? ` and ${items.length - 5} more` : ""}`;
}
