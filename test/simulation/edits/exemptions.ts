/**
 * Every case in which the model does not apply a rule of docs/guide/volumes.md. Each quotes the user documentation that it follows from,
 * and edits.test.ts checks the quotations. The conditions use only files, commands, whether those succeeded, and the injected faults.
 *
 * Neither the documentation nor a warning excuses a loss. A replica may miss data only if the user asked for that.
 */
import type { Start } from "./events.ts";
import { type Command, type ComposeFile, isPath, type Service, type Sharing, writes } from "./steps.ts";

interface Exemption {
  /** By page, relative to docs/. */
  readonly quotes: Readonly<Record<string, readonly string[]>>;
  readonly applies: (...facts: never[]) => boolean;
}

const guide = "guide/volumes.md";
const reference = "reference/volumes.md";
const pathIsVolume = "A writable host path is a volume, such as `db:/srv/db`, if its service has one replica";
const othersFollow =
  "The file's other services and jobs that mount it, or a path above or below it, then run on its host.";
const onlySlot1 = "Any other service with several replicas has to say how they share the path.";
const lostHost =
  "In place, the replica's other volumes stay as they are. If their host is lost, they start empty.";

/** A single replica, or the members of a database. */
function keepsPaths({ isJob, replicas, hasPrimary }: Service): boolean {
  return !isJob && (replicas === 1 || (replicas > 1 && hasPrimary === true));
}

export const exemptions = {
  /** These services do not make the host path a volume. Until others do, it may have any contents and any writers. */
  plainPath: {
    quotes: { [reference]: [pathIsVolume] },
    applies: (source: string, services: readonly Service[], stated?: Sharing) =>
      isPath(source) &&
      !stated &&
      !services.some((each) => (each.isJob || keepsPaths(each)) && writes(each, source)),
  },
  /** A service that was deployed before its host path became a volume may find other contents, until it is deployed again. */
  earlierFile: {
    quotes: { [reference]: [othersFollow] },
    applies: (source: string, { isVolume }: { isVolume: boolean }) => isPath(source) && !isVolume,
  },
  /** A failed deploy does not make a host path a volume if it never started there, or if earlier services return to the path. */
  failedDeploy: {
    quotes: { [reference]: [pathIsVolume], "guide/services.md": ["all services of the deploy roll back."] },
    applies: (source: string, path: { wasMounted: boolean; hadOnlyPlainUsers: boolean }) =>
      isPath(source) && (!path.wasMounted || path.hadOnlyPlainUsers),
  },
  /** Replicas that need a host each cannot all follow a host path. Slot 1 still must. */
  spreadReplicas: {
    quotes: {
      [guide]: ["each replica gets a volume of its own, on a different host"],
      [reference]: [onlySlot1],
    },
    applies: (source: string, { replicas, mounts }: Service, isPerReplica: (volume: string) => boolean) =>
      isPath(source) &&
      replicas > 1 &&
      mounts.some((each) => !isPath(each.source) && isPerReplica(each.source)),
  },
  /** A service may find other contents at a host path that is new to it, if it or an earlier user of the path runs on several hosts. */
  newUserBesideSpread: {
    quotes: {
      [reference]: ["A new mount is refused if its service cannot run on the host where another keeps data"],
    },
    applies: (
      source: string,
      service: Service,
      earlier: readonly Service[],
      isOwn: (volume: string) => boolean,
    ) =>
      isPath(source) &&
      !earlier.includes(service) &&
      [service, ...earlier].some(
        ({ replicas, mounts }) =>
          replicas > 1 && mounts.some((each) => !isPath(each.source) && isOwn(each.source)),
      ),
  },
  /** A service may find other contents at the host path of several members, unless it reads beside one of them in each slot. */
  besideMembers: {
    quotes: { [reference]: ["Only readers follow the path of several members"] },
    applies: (source: string, service: Service, { services }: ComposeFile) => {
      const keepers = services.filter((each) => keepsPaths(each) && writes(each, source));
      const members = keepers.find((each) => each !== service);
      if (!isPath(source) || !members || keepers.some(({ replicas }) => replicas === 1)) return false;
      return writes(service, source) || service.replicas > members.replicas;
    },
  },
  /** A later slot with a directory of its own at a host path need not find its data again, unless it is a member of a database. */
  laterSlot: {
    quotes: { [reference]: [onlySlot1] },
    applies: (source: string, directory: number, { isMember }: Start) =>
      isPath(source) && directory > 1 && !isMember,
  },
  /** A service that has had several replicas may run different slots on one host path. */
  replicasOnPath: {
    quotes: { [reference]: [pathIsVolume, onlySlot1] },
    applies: (source: string, replicasMax: number, { isSameSlot }: { isSameSlot: boolean }) =>
      isPath(source) && replicasMax > 1 && !isSameSlot,
  },
  /** A host path may hold other data in addition to the service's own. */
  foreignData: {
    quotes: { [reference]: ["Two applications can write to one host path"] },
    applies: isPath,
  },
  /** Different slots may write to a shared volume together. */
  sharedVolume: {
    quotes: { [reference]: ["A volume is `shared`, with one directory for all replicas"] },
    applies: (slot: number, other: number, { isShared }: { isShared: boolean }) => isShared && slot !== other,
  },
  /** Services may write to a volume together if one file has made both its writers. */
  writersOfOneFile: {
    quotes: {
      [reference]: ["Services of one Compose file share the volumes of the same name", othersFollow],
    },
    applies: (service: string, other: string, writersByFile: readonly (readonly string[])[]) =>
      writersByFile.some((writers) => writers.includes(service) && writers.includes(other)),
  },
  /** A service that is not deployed again may use its volumes with the sharing that its version was deployed with. */
  sharingOfVersion: {
    quotes: {
      [reference]: ["shows the kind, which changes only when a file states it"],
      "guide/services.md": ["Cancel a rollout, or return to a version"],
    },
    applies: ({ type }: Command) =>
      type === "rollback" || type === "scale" || type === "restart" || type.startsWith("project"),
  },
  /** A restore may replace the data of this volume. */
  restoredVolume: {
    quotes: {
      [guide]: ["add `--empty` to start without data"],
      [reference]: ["`agent volume restore --copy` returns to one"],
      "reference/backups.md": ["A restore takes all volumes that a replica writes to", lostHost],
    },
    applies: (
      id: string,
      { volume, copy }: Extract<Command, { type: "restore" }>,
      { isMountedTogether, hasFault }: { isMountedTogether: boolean; hasFault: boolean },
    ) => id === volume || (isMountedTogether && (copy !== null || hasFault)),
  },
  /** A replica that a fault had stopped may return on its old data before the restore stops it. That data may equal the backup. */
  startBeforeRestore: {
    quotes: {
      "reference/backups.md": ["directories while the replica runs, and then restarts the replica on them."],
    },
    applies: ({
      hadFault,
      wasStopped,
      startsAgain,
    }: {
      hadFault: boolean;
      wasStopped: boolean;
      startsAgain: boolean;
    }) => hadFault && !wasStopped && startsAgain,
  },
  /** After a restore of these volumes, replicas may wait for the user. The sequence ends there. */
  pathOnLostHost: {
    quotes: {
      "reference/backups.md": [
        "A replica that also has a host path waits until you have put that directory on the new host",
      ],
    },
    applies: (sources: readonly string[], { hasFault }: { hasFault: boolean }) =>
      hasFault && sources.some(isPath),
  },
  /** A running writer that the file keeps in an inactive profile may write beside the file's other services. */
  inactiveProfile: {
    quotes: { "reference/projects.md": ["Services in inactive profiles stay."] },
    applies: (running: Service, source: string, file: ComposeFile) =>
      writes(running, source) &&
      file.services.some(({ name, profile }) => name === running.name && profile && profile !== file.profile),
  },
  /** A volume that several services mount may have a directory for each slot. */
  readMembers: {
    quotes: {
      [reference]: [
        "each get a directory, also of a volume or host path that other services mount read-only",
      ],
    },
    applies: (source: string, { services, sharing }: ComposeFile) => {
      const writers = services.filter((each) => writes(each, source));
      return !sharing[source] && writers.length === 1 && writers[0]!.hasPrimary === true;
    },
  },
  /** One replica of the service need not run, and scaling down waits for it. */
  drainedMember: {
    quotes: {
      "reference/clustered-services.md": [
        "With `Primary=`, stops the host's member until you undrain the host or move the volume",
        "A healthy member stops only while all others are",
      ],
    },
    applies: ({ hasPrimary }: Service, drained: string | null) => hasPrimary === true && drained !== null,
  },
} satisfies Record<string, Exemption>;
