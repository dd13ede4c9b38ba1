/**
 * Whether a path still leads to the data that replicas last used. A host records each mount point on the way to a directory. That needs
 * no file in the data, and also protects a directory that does not exist yet.
 */

/** What a host remembers of one mount point. */
export interface DiskRecord {
  readonly point: string;
  /** Identifies the mounted file system. Null if it has no identity that outlasts a reboot. */
  readonly id: string | null;
  /** The disks that were mounted there before it. */
  readonly former: readonly string[];
  /** The mount points that have been on the way to the same directories. */
  readonly companions: readonly string[];
  /** The directories that the user has started empty without this disk. */
  readonly waived: readonly string[];
}

/** What lies on the way to a directory. */
export interface DiskFacts {
  readonly path: string;
  /** `path` with its links resolved. */
  readonly realPath: string;
  readonly hasFiles: boolean;
  /** The IDs of the mounted disks, by mount point. */
  readonly mounted: ReadonlyMap<string, string | null>;
  readonly records: readonly DiskRecord[];
}

const formerMax = 16;

export function newRecord(point: string): DiskRecord {
  return { point, id: null, former: [], companions: [], waived: [] };
}

/** The recorded disks that are not mounted, or in whose place an earlier disk is. */
export function absentDisks({ path, hasFiles, mounted, records }: DiskFacts): DiskRecord[] {
  return records.filter(({ point, former, companions, waived }) => {
    if (waived.includes(path)) return false;
    const id = mounted.get(point);
    if (id !== undefined) return id !== null && former.includes(id);
    const isOnNewDisk = hasFiles && [...mounted.keys()].some((other) => !companions.includes(other));
    return !isOnNewDisk;
  });
}

/** True if a new, empty disk is mounted on the directory itself. On a parent, such a disk makes the directory go missing. */
export function isBlankDisk({ realPath, hasFiles, mounted, records }: DiskFacts): boolean {
  if (hasFiles || !mounted.has(realPath)) return false;
  const record = records.find(({ point }) => point === realPath);
  return !record || (record.id !== null && record.id !== mounted.get(realPath));
}

/** The records of the mounted disks once the directory is in use. */
export function recordsAfterUse({ path, mounted, records }: DiskFacts): DiskRecord[] {
  return [...mounted].map(([point, id]) => {
    const record = records.find((each) => each.point === point) ?? newRecord(point);
    if (id === null ? record.id !== null : record.former.includes(id)) return record;
    const replaced = record.id === null || record.id === id ? [] : [record.id];
    return {
      point,
      id,
      former: [...record.former, ...replaced].slice(-formerMax),
      companions: [...new Set([...record.companions, ...mounted.keys()])],
      waived: record.waived.filter((each) => each !== path),
    };
  });
}
