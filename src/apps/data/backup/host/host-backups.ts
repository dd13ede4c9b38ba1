/** What the leader has a host do. Each request carries the credentials, and the host keeps nothing of them. */

import { existsSync } from "node:fs";
import { lstat, readdir, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { Readable } from "node:stream";
import { messageOf } from "../../../../base/errors.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";
import { killChecks } from "../../../replicas/driver/host/checks.ts";
import type { LocalReplica } from "../../../replicas/driver/host/local-replicas.ts";
import type { Location } from "../../../rollout/controller/core/directories.ts";
import { isSameName, nameOfMount, type VolumeName, volumeId } from "../../../spec/model/volumes.ts";
import type { Transfer } from "../../volumes/shell/ports.ts";
import type { Captured } from "../core/captured.ts";
import { type Access, locationOf } from "../core/repository.ts";
import { fileNames } from "../core/snapshots.ts";
import type { Dump } from "../core/status.ts";
import { Capture, type Source } from "./capture.ts";
import { type DumpHost, dumpOf, type LoadResult, loadInto } from "./dump.ts";
import { thawAll } from "./freezer.ts";
import { HostPath, type PathHost, type Replaced } from "./paths.ts";
import { fromSnapshot } from "./pool-capture.ts";
import { Restic } from "./restic.ts";
import type { ResticHost } from "./restic-process.ts";

export type BackupHost = ResticHost & DumpHost & PathHost & { readonly name: string };

type Labels = Pick<Source, "tags" | "parent">;

interface Generation extends VolumeName {
  readonly generation: number;
}

export interface HostRequests {
  /** `probe` names a file that the leader has just put into a directory repository. */
  readonly check: { readonly probe: string | null };
  readonly unlock: object;
  readonly files: {
    readonly volumes: readonly (Generation & Labels & { readonly location?: Location })[];
    readonly freezeLimitMs: number;
  };
  /** `isLive`: replicas on other hosts write to them, so no pause would hold them still. */
  readonly directories: {
    readonly directories: readonly (Labels & { readonly location: Location })[];
    readonly isLive: boolean;
    readonly freezeLimitMs: number;
  };
  /** It fails before the transfer if a writer runs. */
  readonly "stage-path": {
    readonly location: Location;
    readonly snapshot: string;
  };
  readonly "replace-path": { readonly location: Location };
  /** Without `unit`, any replica of the service on that volume runs the command. */
  readonly dump: Dump & {
    readonly unit?: string | undefined;
    readonly volume: VolumeName;
    readonly tags: readonly string[];
  };
  readonly load: Dump & { readonly volume: VolumeName; readonly snapshot: string };
  /** `savedName` is that of the volume in the backup, if it is another one. */
  readonly restore: {
    readonly staged: Generation;
    readonly snapshot: string;
    readonly savedName?: string | undefined;
  };
}

export type HostRequest = {
  [Type in keyof HostRequests]: HostRequests[Type] & { readonly type: Type };
}[keyof HostRequests];

export type HostCall = HostRequest & { readonly access: Access; readonly repositoryId: string };

/** A named volume by its directory, or another path. */
type Part = Labels & { readonly place: string | HostPath };

interface PartOptions extends Transfer {
  readonly writers: () => readonly LocalReplica[];
  readonly freezeLimitMs: number;
  readonly isLive?: boolean;
}

export class HostBackups {
  readonly #host: BackupHost;
  /** The backup that a deposed leader began must have ended before the next one starts. */
  readonly #captures = new SerialQueue();

  private constructor(host: BackupHost) {
    this.#host = host;
  }

  /** Thaws what the previous agent left frozen, and deletes its copies of the credentials. */
  static async open(host: BackupHost): Promise<HostBackups> {
    const { runDirectory } = host;
    await thawAll(runDirectory);
    await killChecks(`${runDirectory}/`);
    await rm(runDirectory, { recursive: true, force: true }).catch(() => {});
    return new HostBackups(host);
  }

  /** For another pause of replicas, which must not overlap that of a backup. */
  betweenBackups<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.#captures.run(work);
  }

  /** Rejects with ServiceError. */
  async perform(call: HostCall, transfer: Transfer): Promise<Captured | LoadResult | Replaced | null> {
    const restic = new Restic(call.access, this.#host, transfer.signal);
    try {
      // This also finds a dead repository sooner than a transfer would.
      if ((await restic.repositoryId()) !== call.repositoryId)
        throw unavailable(
          `${call.access.repository} is another repository than at the setup; run agent backup setup REPOSITORY`,
        );
      if (call.type === "files") {
        return await this.#captures.run(() => this.#files(call, restic, transfer));
      }
      if (call.type === "directories")
        return await this.#captures.run(() => this.#directories(call, restic, transfer));
      if (call.type === "replace-path")
        return await (await HostPath.open(call.location, call.access, this.#host)).replace();
      if (call.type === "dump") return await this.#dump(call, restic, transfer);
      if (call.type === "load") return await this.#load(call, restic, transfer);
      if (call.type === "restore") await this.#restore(call, restic, transfer);
      else if (call.type === "stage-path") {
        const path = await HostPath.open(call.location, call.access, this.#host);
        await path.stage(call.snapshot, restic, transfer);
      } else if (call.type === "unlock") await restic.removeStaleLocks();
      else checkProbe(call.access, call.probe);
      return null;
    } catch (error) {
      throw error instanceof ServiceError ? error : unavailable(messageOf(error));
    }
  }

  async #files(
    { volumes: all, freezeLimitMs, access }: HostRequests["files"] & Pick<HostCall, "access">,
    restic: Restic,
    transfer: Transfer,
  ): Promise<Captured> {
    const { replicas, name: host } = this.#host;
    const directories = await replicas.directories();
    const volumes = all.filter(({ location }) => !location);
    const assertActive = async (): Promise<void> => {
      for (const volume of volumes) {
        const path = directories.activePath(volume);
        if ((await directories.find(volume, volume.generation)) !== path)
          throw unavailable(`the directory ${path} is missing; restore it with agent volume restore ID`);
      }
    };
    const writers = () =>
      [...new Set(volumes.flatMap((volume) => replicas.usersOf(volume)))].filter(({ unit: { settings } }) =>
        settings.volumes.some(
          (mount) =>
            !mount.readOnly && volumes.some((each) => isSameName(nameOfMount(settings.service, mount), each)),
        ),
      );
    await assertActive();
    const sources = volumes.map((volume) => ({ ...volume, path: directories.activePath(volume) }));
    const request = { ...transfer, sources, writers: () => writers().map(writerOf), host, freezeLimitMs };
    const hasPaths = volumes.length < all.length;
    let captured = hasPaths ? null : await fromSnapshot(request, restic, directories.pools);
    if (!captured) {
      const parts: Part[] = [];
      for (const volume of all) {
        if (volume.location)
          parts.push({ ...volume, place: await HostPath.open(volume.location, access, this.#host) });
        else parts.push({ ...volume, place: await directories.resolve(directories.activePath(volume)) });
      }
      const isPlain = !hasPaths && parts.every(({ place }, index) => place === sources[index]!.path);
      captured = isPlain
        ? await new Capture(request, restic, this.#host).run()
        : await this.#saveParts(parts, { ...transfer, writers, freezeLimitMs }, restic);
    }
    await assertActive();
    return captured;
  }

  async #directories(
    { directories, access, isLive, freezeLimitMs }: HostRequests["directories"] & Pick<HostCall, "access">,
    restic: Restic,
    transfer: Transfer,
  ): Promise<Captured> {
    const parts: Part[] = [];
    for (const each of directories)
      parts.push({ ...each, place: await HostPath.open(each.location, access, this.#host) });
    return this.#saveParts(parts, { ...transfer, writers: () => [], freezeLimitMs, isLive }, restic);
  }

  /** `options.writers` are those of the named volumes. */
  async #saveParts(parts: readonly Part[], options: PartOptions, restic: Restic): Promise<Captured> {
    const host = this.#host.name;
    const sources = new Map<Part, Source>();
    for (const part of parts) {
      const { place } = part;
      if (typeof place === "string") {
        if ((await lstat(place)).isSymbolicLink())
          throw unavailable(`${place} is a link; mount its disk on ${dirname(place)} instead`);
        sources.set(part, { ...part, path: place });
      } else if (await place.hasFiles()) sources.set(part, { ...part, path: place.path });
    }
    const writers = () => {
      const ofPaths = [...sources.keys()].flatMap(({ place }) =>
        typeof place === "string" ? [] : place.users({ writersOnly: true }),
      );
      return [...new Set([...options.writers(), ...ofPaths])].map(writerOf);
    };
    const { isLive, signal, progress, freezeLimitMs } = options;
    const request = { signal, progress, freezeLimitMs, sources: [...sources.values()], writers, host };
    const capture = new Capture(request, restic, this.#host);
    const captured = await (isLive || sources.size === 0 ? capture.live() : capture.withoutClones());
    const saved = [...captured.snapshots];
    const snapshots: string[] = [];
    for (const part of parts) {
      const labels = { ...options, tags: part.tags, time: captured.time, host };
      snapshots.push(
        sources.has(part)
          ? saved.shift()!
          : await restic.saveStream(Readable.from([Buffer.from("\n")]), fileNames.nothing, labels),
      );
    }
    return { ...captured, snapshots };
  }

  async #dump(
    { service, command, unit: name, volume, tags }: HostRequests["dump"],
    restic: Restic,
    transfer: Transfer,
  ): Promise<Captured> {
    const replica = this.#host.replicas
      .usersOf(volume)
      .find(({ unit }) => unit.settings.service === service && (name === undefined || unit.name === name));
    if (!replica)
      throw unavailable(
        `no replica of ${service} is running for its backup command; see agent service status ${service}`,
      );
    const time = Date.now();
    const ended = new AbortController();
    const output = dumpOf(replica.unit, command, ended.signal, this.#host);
    const options = { ...transfer, tags, time, host: this.#host.name };
    const snapshot = await restic.saveStream(output, fileNames.dump, options).finally(() => ended.abort());
    return { time, snapshots: [snapshot], method: "dump", pauseMs: 0 };
  }

  #load(
    { service, command, volume, snapshot }: HostRequests["load"],
    restic: Restic,
    { signal, progress }: Transfer,
  ): Promise<LoadResult> {
    const replica = this.#host.replicas.usersOf(volume).find(({ unit }) => unit.settings.service === service);
    if (!replica)
      throw unavailable(
        `no replica of ${service} is running to load the dump; see agent service status ${service}`,
      );
    const send = (write: (chunk: Uint8Array) => Promise<void>): Promise<void> =>
      restic.dump(snapshot, fileNames.dump, async (output) => {
        for await (const chunk of output) {
          await write(chunk);
          progress(chunk.length);
        }
      });
    return loadInto(replica.unit, command, send, signal, this.#host);
  }

  async #restore(
    { staged, snapshot, savedName: name = staged.name }: HostRequests["restore"],
    restic: Restic,
    transfer: Transfer,
  ): Promise<void> {
    const directories = await this.#host.replicas.directories();
    const { generation } = staged;
    // restic stops by itself when the disk fills.
    await directories.fill(staged, generation, { isFresh: true, signal: transfer.signal }, async (path) => {
      await restic.restore(snapshot, path, transfer.progress);
      const [entry, other] = await readdir(path, { withFileTypes: true });
      if (entry?.name !== name || !entry.isDirectory() || other)
        throw unavailable(
          `snapshot ${snapshot.slice(0, 8)} does not contain ${volumeId(staged)}; choose another with --at`,
        );
      // restic has created NAME inside the staged directory, and NAME takes its place.
      const aside = directories.beside(path, staged, { kind: "trash", generation });
      await directories.exclusively(staged, async () => {
        await rename(`${path}/${name}`, aside);
        await rename(aside, path);
      });
    });
  }
}

function writerOf(replica: LocalReplica): { name: string; suspend(): () => void } {
  return { name: replica.unit.name, suspend: () => replica.suspend() };
}

function checkProbe({ repository }: Access, probe: string | null): void {
  if (probe !== null && locationOf(repository).type === "directory" && !existsSync(`${repository}/${probe}`))
    throw unavailable(
      `${repository} is not the directory that the leader has; mount the same shared one on every host`,
    );
}
