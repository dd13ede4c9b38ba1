/** The volume records as one decision reads and changes them. Its transaction compares the revision of every record that it read. */
import { standbyOwner } from "../../../spec/model/standby.ts";
import {
  isSameName,
  type OwnerRecord,
  type StandbyRecord,
  type Volume,
  type VolumeName,
} from "../../../spec/model/volumes.ts";

export interface VolumeCatalog {
  volumes(owner: string): OwnerRecord | undefined;
  volumesRevision(owner: string): number;
}

const emptyRecord: OwnerRecord = { format: 1, lastGeneration: 0, volumes: [] };

export function lowestFree(taken: Iterable<number>, first = 1): number {
  const numbers = new Set(taken);
  let number = first;
  while (numbers.has(number)) number++;
  return number;
}

export class VolumeRecords {
  readonly #catalog: VolumeCatalog;
  /** Revisions by owner. */
  readonly read = new Map<string, number>();
  readonly changed = new Map<string, OwnerRecord>();

  constructor(catalog: VolumeCatalog) {
    this.#catalog = catalog;
  }

  of(owner: string): OwnerRecord {
    this.read.set(owner, this.#catalog.volumesRevision(owner));
    return this.changed.get(owner) ?? this.#catalog.volumes(owner) ?? emptyRecord;
  }

  /** False for a damaged record, which must not be overwritten. */
  isReadable(owner: string): boolean {
    return this.#catalog.volumes(owner) !== undefined || this.#catalog.volumesRevision(owner) === 0;
  }

  /** In the order of their slots. */
  instances(name: VolumeName): Volume[] {
    const { volumes } = this.of(name.owner);
    return volumes.filter((volume) => isSameName(volume, name)).sort((a, b) => a.slot - b.slot);
  }

  inSlot(slot: number, name: VolumeName): Volume | undefined {
    return this.of(name.owner).volumes.find((volume) => volume.slot === slot && isSameName(volume, name));
  }

  on(machine: string | null, name: VolumeName): Volume | undefined {
    return this.instances(name).find((volume) => volume.machine === machine);
  }

  /** The present record of a volume that was read earlier. */
  current(volume: Volume): Volume | undefined {
    return this.instances(volume).find(({ instance }) => instance === volume.instance);
  }

  /** Adds a directory for the first slot from `slot` that has none. */
  add(
    name: VolumeName,
    fields: Pick<Volume, "machine" | "host" | "generation" | "subvolume" | "createdAt">,
    slot = 1,
  ): Volume {
    const others = this.instances(name);
    const free = lowestFree(
      others.map((each) => each.slot),
      slot,
    );
    return this.put({
      owner: name.owner,
      name: name.name,
      instance: this.instanceFor(free, name),
      slot: free,
      sharing: others[0]?.sharing,
      ...fields,
      services: [],
      hasData: false,
      sizeBytes: null,
      lastBackupAt: null,
      backupProblem: null,
      copies: [],
      task: null,
    });
  }

  /** The number in the ID of a new directory. */
  instanceFor(slot: number, name: VolumeName): number {
    const taken = this.instances(name).map(({ instance }) => instance);
    return taken.includes(slot) ? lowestFree(taken) : slot;
  }

  put(volume: Volume): Volume {
    this.#replace(volume, [volume]);
    return volume;
  }

  delete(volume: Volume): void {
    this.#replace(volume, []);
  }

  standby(project: string): StandbyRecord | undefined {
    return this.of(standbyOwner(project)).standby;
  }

  putStandby(project: string, standby: StandbyRecord | undefined): void {
    this.changed.set(standbyOwner(project), { ...this.of(standbyOwner(project)), standby });
  }

  /** The wall clock keeps generations growing after the store was restored from an earlier snapshot. */
  newGeneration(owners: readonly string[], wallMs: number): number {
    const lastGeneration = Math.max(wallMs, ...owners.map((owner) => this.of(owner).lastGeneration + 1));
    for (const owner of owners) this.changed.set(owner, { ...this.of(owner), lastGeneration });
    return lastGeneration;
  }

  #replace(old: Volume, added: readonly Volume[]): void {
    const record = this.of(old.owner);
    const others = record.volumes.filter((each) => !isSameName(each, old) || each.instance !== old.instance);
    this.changed.set(old.owner, { ...record, volumes: [...others, ...added] });
  }
}
