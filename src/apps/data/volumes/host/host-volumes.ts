/** Performs the operations of requests.ts on this host. */

import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { messageOf, unlessMissing } from "../../../../base/errors.ts";
import { unlessAborted } from "../../../../base/unless-aborted.ts";
import { ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";
import { parsePooledPath } from "../../../replicas/driver/core/pool-layout.ts";
import type { ClusterView } from "../../../replicas/driver/core/volume-gate.ts";
import { hasSide, isDirectoryName, parseSide } from "../../../replicas/driver/core/volume-layout.ts";
import { hasFiles } from "../../../replicas/driver/host/disks.ts";
import { imageSourceOf, localImage, pullAgain } from "../../../replicas/driver/host/images.ts";
import type { LocalReplicas } from "../../../replicas/driver/host/local-replicas.ts";
import { knownVolumes } from "../../../replicas/driver/host/mounts.ts";
import type {
  Failure,
  ImageChecker,
  PinnedImages,
  Refetch,
} from "../../../replicas/driver/host/replica-host.ts";
import { isHostPath, isSameName, type VolumeName, volumeId } from "../../../spec/model/volumes.ts";
import type { FoundDirectory } from "../shell/ports.ts";
import type { DirectRounds } from "../standby/host/direct-rounds.ts";
import { Snapshots } from "../standby/host/snapshots.ts";
import { type ExportModules, exportInstant } from "./instant-export.ts";
import { digestStaged, importArchive, receiveChanged, receiveRemoved } from "./receiver.ts";
import type { Operation, RequestOf, ResultOf } from "./requests.ts";
import { asServiceError, type Call } from "./respond.ts";
import {
  digestSource,
  exportArchive,
  listChanges,
  removeListings,
  sendChanged,
  sendRemoved,
  sizeOf,
  usersOf,
} from "./sender.ts";
import { Writers } from "./writers.ts";

export interface HostVolumesModules extends ExportModules {
  readonly replicas: Pick<LocalReplicas, "usersOf" | "awaitUnused" | "saveImageData">;
  readonly cluster: ClusterView;
  readonly images?: () => Promise<PinnedImages>;
  readonly imageChecker?: () => Promise<ImageChecker>;
  readonly hasExternalEtcd?: boolean;
  /** Resolves when `cluster` has this revision. */
  readonly reached: (revision: number) => Promise<void>;
  readonly grantReport: (project: string) => Promise<ResultOf<"pool-grants">>;
  /** For the age of each standby copy. It must be emptied by a reboot. */
  readonly standbyDirectory?: string;
  /** Aborted when the agent stops. */
  readonly signal: AbortSignal;
}

export type HostOperation = Exclude<Operation, "copy" | "pool-copy">;
type Handlers = {
  readonly [Name in HostOperation]: (
    request: RequestOf<Name>,
    call: Call,
    modules: HostVolumesModules,
  ) => Promise<ResultOf<Name>>;
};
type Staged = RequestOf<"import">;

/** Further ones are rejected. */
const operationsMax = 256;

export class HostVolumes {
  readonly #modules: HostVolumesModules;
  readonly #snapshots: Snapshots;
  readonly #pulls = new Map<string, Promise<Failure | null>>();
  /** The operation that writes to each staged directory. */
  readonly #writers = new Writers();
  #running = 0;

  readonly #handlers: Handlers = {
    survey: ({ owner, measures = true }, { signal }) => this.#survey(owner, measures, signal),
    pull: (request, { signal }) => this.#pull(request, signal),
    "await-unused": (volume, { signal }) =>
      this.#modules.replicas.awaitUnused(volume, signal).then(() => undefined),
    "check-target": (volume) => this.#modules.directories.assertRenamable(volume).then(() => undefined),
    "has-files": async ({ path, orEmpty }) => (orEmpty ? existsSync(path) : hasFiles(path)),
    "measure-path": async ({ path }, { signal }, modules) =>
      (await hasFiles(path)) ? sizeOf(path, signal, modules) : null,
    "save-image-data": async ({ revision }, { signal }, { reached, replicas }) => {
      await unlessAborted(reached(revision).then(replicas.saveImageData), signal);
      return undefined;
    },
    settle: (request, { signal }) => this.#settle(request, signal),
    delete: (request, call) => this.#write(request, call, () => this.#delete(request)),
    import: (request, call, modules) =>
      this.#write(request, call, (own) => importArchive(request, own, modules)),
    export: exportArchive,
    "export-instant": exportInstant,
    list: listChanges,
    "send-removed": sendRemoved,
    "send-changed": sendChanged,
    "receive-removed": (request, call, modules) =>
      this.#write(request, call, (own) => receiveRemoved(request, own, modules)),
    "receive-changed": (request, call, modules) =>
      this.#write(request, call, (own) => receiveChanged(request, own, modules)),
    "digest-source": digestSource,
    "digest-staged": digestStaged,
    "pool-inspect": ({ project }) => this.#snapshots.inspect(project),
    "pool-prepare": async (request, { signal }, { reached }) => {
      await unlessAborted(reached(request.revision), signal);
      return this.#snapshots.prepare(request);
    },
    "pool-snapshot": (request) => this.#snapshots.take(request),
    "pool-send": (request, call) => this.#snapshots.source.send(request, call),
    "pool-receive": (request, call) => this.#snapshots.target.receive(request, call),
    "pool-confirm": (request) => this.#snapshots.confirm(request),
    "pool-prune": (request) => this.#snapshots.prune(request),
    "pool-promote": (request) => this.#snapshots.promote(request),
    "pool-clone": (request, call) =>
      this.#write(request.to, call, (own) => this.#snapshots.clone(request, own)),
    "pool-branch": (request) => this.#snapshots.branch(request),
    "pool-measure": (request, call) => this.#snapshots.measure(request, call),
    "pool-drill": (request) => this.#snapshots.drill(request),
    "pool-grants": async ({ project, revision }, { signal }, { reached, grantReport }) => {
      await unlessAborted(reached(revision), signal);
      return grantReport(project);
    },
    "pool-delete": async ({ project, revision }, { signal }, { reached }) => {
      await unlessAborted(reached(revision), signal);
      return this.#snapshots.delete(project);
    },
  };

  constructor(modules: HostVolumesModules) {
    this.#modules = modules;
    this.#snapshots = new Snapshots(modules, modules.standbyDirectory ?? "/run/argosy-standby");
  }

  get directRounds(): DirectRounds {
    return this.#snapshots.direct;
  }

  /** Rejects with ServiceError. */
  async run<Name extends HostOperation>(
    name: Name,
    request: RequestOf<Name>,
    call: Call,
  ): Promise<ResultOf<Name>> {
    const modules = this.#modules;
    if (this.#running >= operationsMax)
      throw new ServiceError(
        "services.busy",
        `${operationsMax} volume operations are running; try again later`,
      );
    const signal = AbortSignal.any([call.signal, modules.signal]);
    this.#running++;
    try {
      return await this.#handlers[name](request, { ...call, signal }, modules);
    } catch (error) {
      if (modules.signal.aborted) throw unavailable("the agent is stopping; try again");
      if (!(error instanceof ServiceError) && !signal.aborted)
        modules.logger.warn({ problem: messageOf(error) }, "volume operation failed");
      throw asServiceError(error);
    } finally {
      this.#running--;
    }
  }

  #write(staged: Staged, call: Call, work: (call: Call) => Promise<undefined>): Promise<undefined> {
    const key = `${volumeId(staged)} ${staged.generation}`;
    return this.#writers.run(key, `another operation on ${volumeId(staged)} has started`, call, work);
  }

  async #survey(only: string | null, measures: boolean, signal: AbortSignal): Promise<FoundDirectory[]> {
    const { directories } = this.#modules;
    const found: FoundDirectory[] = [];
    for (const owner of only === null ? await directoriesIn(directories.root) : [only]) {
      if (!isDirectoryName(owner)) continue;
      for (const entry of await directoriesIn(`${directories.root}/${owner}`)) {
        const side = parseSide(entry);
        const name = side?.name ?? entry;
        const state = side?.kind ?? "active";
        if (!isDirectoryName(name) || (state !== "active" && state !== "kept" && state !== "staged"))
          continue;
        if (await directories.disks.isAbsent(directories.activePath({ owner, name }))) continue;
        const generation = side?.generation ?? (await directories.read({ owner, name })).marker;
        const sizeBytes = measures
          ? await sizeOf(`${directories.root}/${owner}/${entry}`, signal, this.#modules)
          : null;
        const target = await directories.pools.targetOf(`${directories.root}/${owner}/${entry}`);
        const subvolume = parsePooledPath(directories.root, target ?? "")?.subvolume;
        found.push({ owner, name, generation, state, sizeBytes, ...(subvolume && { subvolume }) });
      }
    }
    return found;
  }

  async #pull({ image, service, version }: RequestOf<"pull">, signal: AbortSignal): Promise<undefined> {
    const { commands, logger, cluster, imageChecker, hasExternalEtcd = false } = this.#modules;
    const source = imageSourceOf(cluster, service, version);
    const { pin } = source;
    const images = pin && (await this.#modules.images?.());
    const request = { image, service, version, progress: () => {} };
    const pull =
      pin && images
        ? images.fetch({ ...request, pin, signal })
        : localImage({ ...source, image }, { commands, pulls: this.#pulls, hasExternalEtcd }, () => {});
    const failure = await unlessAborted<Failure | string | null>(pull, signal);
    if (failure === null || typeof failure === "string") {
      const name = failure ?? images!.nameOf(image, pin!);
      const fetch = (refetch: Refetch): Promise<Failure | null> =>
        pin && images
          ? images.fetch({
              ...request,
              pin,
              signal: this.#modules.signal,
              storageFlags: refetch.storageFlags,
            })
          : pullAgain({ image, mayPull: source.mayPull }, refetch, commands);
      // An image's first check takes seconds, which a failover must not wait for.
      void (await imageChecker?.())?.prepare({ name, hasFailed: false, fetch });
      return;
    }
    if (failure.output) logger.warn({ problem: failure.output }, "volume operation failed");
    throw unavailable(`${failure.problem}${failure.output ? "; see the agent's log on that host" : ""}`);
  }

  async #settle({ volume, revision }: RequestOf<"settle">, signal: AbortSignal): Promise<undefined> {
    const modules = this.#modules;
    if (isHostPath(volume)) return;
    await unlessAborted(modules.reached(revision), signal);
    await modules.directories.settle(volume, {
      machine: modules.cluster.machine,
      volumes: () => knownVolumes(modules.cluster, volume.owner),
      users: () => usersOf(volume, modules),
    });
  }

  async #delete({ state, generation, ...volume }: RequestOf<"delete">): Promise<undefined> {
    const modules = this.#modules;
    const { directories } = modules;
    await directories.recover().catch(() => {});
    // Once the record names it, a staged directory is the volume's data or a kept copy, even if it has not been renamed yet.
    if (state === "staged" && (await this.#isRecorded(volume, generation))) return;
    if (state === "any") {
      const isKept = hasSide(await directories.read(volume), "kept", generation);
      if (!isKept) await directories.removeActive(volume, generation, () => usersOf(volume, modules));
      for (const kind of ["kept", "partial", "image"] as const)
        await directories.remove(volume, { kind, generation });
      if (!(await directories.read(volume)).hasActive) await removeListings(volume, modules);
    }
    for (const kind of ["staged", "filling", "sent"] as const)
      await directories.remove(volume, { kind, generation });
    await directories.prune(volume);
  }

  async #isRecorded(name: VolumeName, generation: number): Promise<boolean> {
    const { cluster, directories } = this.#modules;
    if ((await directories.read(name)).marker === generation) return true;
    return knownVolumes(cluster, name.owner)
      .filter((volume) => isSameName(volume, name))
      .flatMap((volume) => [volume, ...volume.copies])
      .some((place) => place.machine === cluster.machine && place.generation === generation);
  }
}

/** With links, because an operator may have moved a volume to another disk. */
async function directoriesIn(path: string): Promise<string[]> {
  const entries = (await unlessMissing(readdir(path, { withFileTypes: true }))) ?? [];
  return entries.filter((entry) => entry.isDirectory() || entry.isSymbolicLink()).map(({ name }) => name);
}
