/** The volume records as one decision reads and changes them. Its transaction compares the revision of every record that it read. */
import { isSameName, type OwnerRecord, rankOf, type Volume, type VolumeName } from "../../spec/volumes.ts";
import type { Catalog } from "./catalog.ts";

const emptyRecord: OwnerRecord = { format: 1, lastGeneration: 0, volumes: [] };

export class VolumeRecords {
  readonly #catalog: Catalog;
  /** Revisions by owner. */
  readonly read = new Map<string, number>();
  readonly changed = new Map<string, OwnerRecord>();

  constructor(catalog: Catalog) {
    this.#catalog = catalog;
  }

  of(owner: string): OwnerRecord {
    this.read.set(owner, this.#catalog.volumesRevision(owner));
    return this.changed.get(owner) ?? this.#catalog.volumes(owner) ?? emptyRecord;
  }

  /** False for a record of a later release, which must not be overwritten. */
  isReadable(owner: string): boolean {
    return this.#catalog.volumes(owner) !== undefined || this.#catalog.volumesRevision(owner) === 0;
  }

  /** In the order in which replicas use them. */
  instances(name: VolumeName): Volume[] {
    const { volumes } = this.of(name.owner);
    return volumes
      .filter((volume) => isSameName(volume, name))
      .sort((a, b) => rankOf(a) - rankOf(b) || a.instance - b.instance);
  }

  on(machine: string | null, name: VolumeName): Volume | undefined {
    return this.instances(name).find((volume) => volume.machine === machine);
  }

  /** The present record of a volume that was read earlier. */
  current(volume: Volume): Volume | undefined {
    return this.instances(volume).find(({ instance }) => instance === volume.instance);
  }

  /** Adds an instance with the lowest free number from `first`. */
  add(
    name: VolumeName,
    fields: Pick<Volume, "machine" | "host" | "generation" | "createdAt">,
    first = 1,
  ): Volume {
    const taken = new Set(this.instances(name).map(({ instance }) => instance));
    let instance = first;
    while (taken.has(instance)) instance++;
    return this.put({
      ...{ owner: name.owner, name: name.name, instance, ...fields, services: [], hasData: false },
      ...{ sizeBytes: null, lastBackupAt: null, backupProblem: null, copies: [], task: null },
    });
  }

  put(volume: Volume): Volume {
    this.#replace(volume, [volume]);
    return volume;
  }

  delete(volume: Volume): void {
    this.#replace(volume, []);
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
