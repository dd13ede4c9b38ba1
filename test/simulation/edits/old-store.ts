/** Takes the store back to the records that came before slots, so that the next leader has to find out again where the data lies. */
import assert from "node:assert/strict";
import type { Catalog } from "../../../src/apps/rollout/controller/core/catalog.ts";
import {
  recordKeys,
  type ServiceState,
  storeKey,
} from "../../../src/apps/rollout/controller/core/records.ts";
import { dataMountsOf, sharesVolume } from "../../../src/apps/spec/model/mounts.ts";
import { isHostPath, isSameName, type Volume, volumeId } from "../../../src/apps/spec/model/volumes.ts";
import { highestFormat } from "../../../src/base/format.ts";
import { registryKeys } from "../../../src/units/core/registry.ts";
import { put, remove, writeUnit } from "../../../src/units/core/registry-writes.ts";
import type { SeededRandom } from "../../support/random.ts";
import { Violation } from "./events.ts";
import { slotOf } from "./wiring.ts";
import type { World } from "./world.ts";

export interface Aged {
  /** Directories whose record lost its slot, and those that lost their record. */
  readonly ranked: number;
  readonly unrecorded: number;
  /** Replicas whose unit lost its slot. */
  readonly units: number;
}

/** The leader changes once, and may change again after any write of the migrations. Throws Violation. */
export async function ageAndMigrate(world: World, random: SeededRandom): Promise<Aged | null> {
  const { catalog } = world.controller.cluster;
  if (!fitsOldRecords(catalog)) return null;
  const before = placesIn(catalog);
  const starts = world.processes;
  const forgotten = catalog
    .states()
    .filter((state) => isKnownByItsReplicas(state, catalog) && random.chance(0.7));
  const isForgotten = (owner: string): boolean => forgotten.some(({ name }) => name === owner);
  const units = catalog.states().flatMap((state) => pinnedUnits(state, catalog));
  const volumes = catalog.allVolumes();
  const success = [
    remove(registryKeys.format()),
    ...catalog.states().map((state) => {
      const old = { ...state, slots: undefined, homes: homesOf(state, catalog) };
      return put(storeKey(recordKeys.state(state.name)), JSON.stringify(old));
    }),
    ...catalog.namesUnder(recordKeys.volumes("")).map((owner) => {
      const key = storeKey(recordKeys.volumes(owner));
      const record = catalog.volumes(owner)!;
      const ranked = record.volumes.map(({ slot, ...volume }) => ({ ...volume, rank: slot }));
      return isForgotten(owner) ? remove(key) : put(key, JSON.stringify({ ...record, volumes: ranked }));
    }),
    // The hash stays, so that the hosts keep their processes.
    ...units.flatMap(({ name, content: { hash, text } }) => {
      return writeUnit(name, { hash, text: text.replace(/^Slot=.*\n/m, "") }, null, null).success!;
    }),
  ];
  world.engine.close();
  await world.store.txn({ success });
  world.writesUntilElection = random.below(8);
  world.electLeader();
  await world.run(world.settled());
  world.writesUntilElection = 0;

  assert.equal(world.store.registry.format, highestFormat);
  const after = placesIn(world.controller.cluster.catalog);
  const moved = [...before.symmetricDifference(after)];
  if (moved.length > 0)
    throw new Violation("migration", `these differ after the migration: ${moved.join("; ")}`);
  if (world.processes !== starts) throw new Violation("migration", "a replica was restarted");
  const unrecorded = volumes.filter(({ owner }) => isForgotten(owner)).length;
  return { ranked: volumes.length - unrecorded, unrecorded, units: units.length };
}

/** Each directory and each replica, with its slot and host. */
function placesIn(catalog: Catalog): Set<string> {
  const directories = catalog
    .allVolumes()
    .map((each) => `${volumeId(each)} #${each.slot} on ${each.machine[0]}`);
  const replicas = catalog
    .states()
    .flatMap(({ name }) => catalog.replicasOf(name))
    .map((unit) => `${unit.name} #${slotOf(unit, catalog.registry)} on ${unit.target?.[0]}`);
  return new Set([...directories, ...replicas]);
}

function directoriesOf(state: ServiceState, catalog: Catalog): Volume[] {
  const spec = catalog.goalVersion(state)?.spec;
  const mounts = spec ? dataMountsOf(spec) : [];
  return catalog.allVolumes().filter((volume) => mounts.some((mount) => isSameName(mount, volume)));
}

function homesOf(state: ServiceState, catalog: Catalog): string[] {
  const directories = directoriesOf(state, catalog).sort((a, b) => a.slot - b.slot);
  return [...new Set(directories.map(({ machine }) => machine))];
}

/** The old records were lists of hosts. They could not say that a slot has no directory, or has its directories on two hosts. */
function fitsOldRecords(catalog: Catalog): boolean {
  const volumes = catalog.allVolumes();
  const hasNoGap = (volume: Volume): boolean =>
    volume.slot === 1 || volumes.some((other) => isSameName(other, volume) && other.slot === volume.slot - 1);
  const followsHomes = (state: ServiceState): boolean => {
    const homes = homesOf(state, catalog);
    return directoriesOf(state, catalog).every(({ slot, machine }) => homes[slot - 1] === machine);
  };
  return volumes.every(hasNoGap) && catalog.states().every(followsHomes);
}

function pinnedUnits(state: ServiceState, catalog: Catalog) {
  const spec = catalog.goalVersion(state)?.spec;
  const hasOwnVolume = spec && !sharesVolume(spec) && dataMountsOf(spec).some((mount) => !isHostPath(mount));
  return hasOwnVolume
    ? catalog.replicasOf(state.name).filter(({ requirements }) => requirements.machineId)
    : [];
}

/** Before volumes had records, they were never moved, shared or backed up, and only their replicas showed where they are. */
function isKnownByItsReplicas(state: ServiceState, catalog: Catalog): boolean {
  const record = catalog.volumes(state.name);
  const mounted = directoriesOf(state, catalog);
  const running = catalog.replicasOf(state.name).filter(({ desired }) => desired === "launched");
  const isPlain = (volume: Volume): boolean =>
    mounted.includes(volume) &&
    running.some(({ target }) => target === volume.machine) &&
    !isHostPath(volume) &&
    volume.instance === volume.slot &&
    volume.sharing !== "shared" &&
    volume.lastBackupAt === null &&
    volume.services.every((name) => name === state.name);
  return record?.lastGeneration === 0 && record.volumes.length > 0 && record.volumes.every(isPlain);
}
