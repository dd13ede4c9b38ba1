/** The tar streams of imports and exports, on the leader. */
import type { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import { unlessAgentError } from "../../../../base/errors.ts";
import { Instant } from "../../../../base/ids.ts";
import { sleep } from "../../../../base/sleep.ts";
import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { isHostPath, type Volume, volumeId } from "../../../spec/model/volumes.ts";
import { directoryOf } from "../core/commands.ts";
import { assertReachable, findVolume, writersOf } from "../core/groups.ts";
import { advance, directoryAt } from "../core/tasks.ts";
import type { Standbys } from "../standby/shell/standbys.ts";
import type { RunningTask, VolumeLeader } from "./leader.ts";
import { performTask, recordTask, type TaskRequest } from "./tasks.ts";

export interface DownloadRequest {
  readonly copy: number | null;
  readonly stop: boolean;
  /** The newest snapshot up to this time, instead of the present files. */
  readonly at?: number;
  readonly exact?: boolean | undefined;
}

const uploadWaitMs = 60_000;
const pollMs = 20;

export class Archives {
  readonly #leader: VolumeLeader;
  readonly #standbys: Standbys;
  /** The imports that wait for their archive, by task. */
  readonly #waiting = new Map<number, (tar: Readable) => Promise<void>>();

  constructor(leader: VolumeLeader, standbys: Standbys) {
    this.#leader = leader;
    this.#standbys = standbys;
  }

  /** Waits for the upload, and unpacks it into the staged directory. */
  async receive(task: RunningTask): Promise<readonly Volume[]> {
    const { hosts, clock } = this.#leader.modules;
    task.signal.throwIfAborted();
    const unpacked = Promise.withResolvers<void>();
    this.#waiting.set(task.id, (tar) => {
      this.#waiting.delete(task.id);
      unpacked.resolve(hosts.import(task.staged(task.volumes[0]!), tar, task));
      return unpacked.promise;
    });
    const giveUp = (reason: unknown): void => {
      if (this.#waiting.delete(task.id)) unpacked.reject(reason);
    };
    const timer = clock.at(Instant(clock.now() + uploadWaitMs), () =>
      giveUp(conflict("no archive arrived within a minute")),
    );
    task.signal.addEventListener("abort", () => giveUp(task.signal.reason));
    await unpacked.promise.finally(() => timer.cancel());
    return task.volumes;
  }

  async upload(id: number, tar: Readable): Promise<void> {
    const { clock } = this.#leader.modules;
    const isPreparing = ({ task }: Volume): boolean =>
      task?.id === id && task.kind === "import" && task.phase === "copying";
    // The task first has its new host fetch the image.
    for (
      const end = clock.now() + uploadWaitMs;
      !this.#waiting.has(id) && clock.now() < end;
      await sleep(clock, pollMs)
    )
      if (this.#leader.signal.aborted || !this.#leader.cluster.catalog.allVolumes().some(isPreparing)) break;
    const unpack = this.#waiting.get(id);
    if (!unpack)
      throw conflict(`no import with the task ID ${id} is waiting for an archive; see agent volume list`);
    await unpack(tar);
  }

  async download(id: string, { copy, stop, at, exact }: DownloadRequest): Promise<Readable> {
    const leader = this.#leader;
    if (at !== undefined)
      return this.#standbys.exportSnapshot(findVolume(id, leader.cluster.catalog), at, exact);
    const { volume, place } = await leader.awaitingHosts(() => {
      const volume = findVolume(id, leader.cluster.catalog);
      if (isHostPath(volume)) throw conflict(`${volumeId(volume)} is a host path; copy it on ${volume.host}`);
      const place = directoryOf(volume, copy);
      assertReachable(place.machine, place.host, leader.cluster);
      return { volume, place };
    });
    await leader.settle(place.machine, [volume]);
    if (!stop && copy === null && mayBeWritten(volume, leader.cluster.catalog))
      return this.#instantOf(volume);
    if (!stop || copy !== null) return leader.modules.hosts.export(directoryAt(volume, place), leader.signal);
    return this.#exportStopped(id);
  }

  /** Its task is no operation, because it cannot outlast the client that reads the archive. */
  async #exportStopped(id: string): Promise<Readable> {
    const leader = this.#leader;
    const opened = Promise.withResolvers<Readable>();
    const choose: TaskRequest["choose"] = ({ cluster }) => {
      const current = findVolume(id, cluster.catalog);
      return { volumes: [current], to: current.machine };
    };
    const start = await recordTask(leader, { kind: "export", choose }, async (task) => {
      const held = task.volumes[0]!;
      opened.resolve(
        task.stopReplicas().then(() => leader.modules.hosts.export(directoryAt(held, held), task.signal)),
      );
      await finished(await opened.promise).catch(() => {
        throw conflict("the archive was not read to its end");
      });
      await leader.step((change) => advance(change, task.volumes, "done"));
    });
    void unlessAgentError(performTask(leader, start, { signal: leader.signal, show: () => {} }));
    return opened.promise;
  }

  /** A new snapshot pauses nothing. A pool that cannot take one, as with a nested subvolume, is exported like any directory. */
  async #instantOf(volume: Volume): Promise<Readable> {
    const { modules, signal } = this.#leader;
    const fromPool = volume.subvolume ? await unlessAgentError(this.#standbys.exportPresent(volume)) : null;
    return fromPool ?? modules.hosts.exportInstant(directoryAt(volume, volume), signal);
  }
}

function mayBeWritten(volume: Volume, catalog: Catalog): boolean {
  const mayRun = (name: string): boolean =>
    catalog.unitsOf(name).length > 0 ||
    catalog.specsInUse(catalog.state(name)!).some(({ replicas }) => replicas !== 0);
  return writersOf(volume, catalog).some(mayRun);
}
