/** Keeps the records of core/disks.ts in ROOT.disks, which is neither on a disk of the volumes nor deleted by `agent reset`. */

import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { access, opendir, readFile, readlink, stat } from "node:fs/promises";
import { hostname } from "node:os";
import { dirname, isAbsolute, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { errnoOf, unlessMissing } from "../../../../base/errors.ts";
import { jsonOrNull } from "../../../../base/json.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { conflict } from "../../../../cluster/records/core/service-error.ts";
import { replaceFile } from "../../../../host/replace-file.ts";
import { syncDirectory } from "../../../../host/sync-directory.ts";
import {
  absentDisks,
  type DiskFacts,
  type DiskRecord,
  isBlankDisk,
  newRecord,
  recordsAfterUse,
} from "../core/disks.ts";
import { poolsPath } from "../core/pool-layout.ts";

/** As in path_resolution(7). */
const linksMax = 40;
const systemMount = /^\/(?:dev|proc|sys|run(?!\/media\/))(?:\/|$)/;

export class Disks {
  readonly #root: string;
  readonly #directory: string;
  readonly #updates = new SerialQueue();

  constructor(root: string) {
    this.#root = root;
    this.#directory = `${root}.disks`;
  }

  /** Rejects with `services.conflict` if a disk on the way to `path` is not the recorded one. */
  async assertMounted(path: string, { hasData = false } = {}): Promise<void> {
    const facts = await this.#inspect(path);
    if (hasData && isBlankDisk(facts))
      throw conflict(
        `a new, empty disk is mounted on ${path} on ${hostname()}; copy the data to it, or create any file in it to go on without the data`,
      );
    const point = absentDisks(facts)[0]?.point;
    if (point === undefined) return;
    const files = [this.#fileOf(point), ...(point === facts.realPath ? [this.#flagOf(path)] : [])];
    const problem = facts.mounted.has(point)
      ? `an earlier disk is mounted on ${point} on ${hostname()}; mount the one that replaced it`
      : `the disk of ${point} is not mounted on ${hostname()}; mount it again`;
    throw conflict(
      `${problem}. To use the files that are there now, which may be out of date, run on that host: rm ${files.filter(existsSync).join(" ")}`,
    );
  }

  /** True if the files at `path` only lie under the mount point of the recorded disk, or are on an earlier one. */
  async isAbsent(path: string): Promise<boolean> {
    return absentDisks(await this.#inspect(path)).length > 0;
  }

  /** Call it before anything writes to `path`. */
  remember(path: string): Promise<void> {
    return this.#update(path, recordsAfterUse);
  }

  /** Lets `path`, and no other directory, be used without the disks that are absent. */
  waive(path: string): Promise<void> {
    return this.#update(path, (facts) =>
      absentDisks(facts).map((record) => ({ ...record, waived: [...record.waived, path] })),
    );
  }

  async #update(path: string, change: (facts: DiskFacts) => DiskRecord[]): Promise<void> {
    // A file system that hangs must do so here, and not in the queue that all launches share.
    if (change(await this.#inspect(path)).length === 0) return;
    await this.#updates.run(async () => {
      const facts = await this.#inspect(path);
      for (const record of change(facts)) {
        if (facts.records.some((each) => isDeepStrictEqual(each, record))) continue;
        await replaceFile(this.#fileOf(record.point), `${JSON.stringify(record)}\n`, {
          mode: 0o600,
          directoryMode: 0o700,
        });
        await syncDirectory(dirname(this.#directory));
      }
    });
  }

  async #inspect(path: string): Promise<DiskFacts> {
    // This triggers any automount on the way.
    await access(`${path}/.`).catch(() => {});
    const { visited, realPath } = await resolution(path);
    // A disk that holds the records cannot be absent while they are read.
    const own = (await resolution(this.#directory)).visited;
    const table = await mountTable();
    const mounted = new Map<string, string | null>();
    const records: DiskRecord[] = [];
    for (const point of visited) {
      // The agent mounts pools itself.
      if (own.has(point) || systemMount.test(point) || point.startsWith(`${poolsPath(this.#root)}/`))
        continue;
      const type = table.get(point);
      if (type && type !== "autofs") mounted.set(point, await diskId(point, type));
      const text = await unlessMissing(readFile(this.#fileOf(point), "utf8"));
      if (text !== null) records.push(parseRecord(point, text));
      else if (point === realPath && existsSync(this.#flagOf(path))) records.push(newRecord(point));
    }
    return { path, realPath, mounted, records, hasFiles: await hasFiles(path).catch(() => true) };
  }

  #fileOf(point: string): string {
    return join(this.#directory, sha256(point).slice(0, 16));
  }

  /** An old agent may have left this file for a directory that is itself a mount point. */
  #flagOf(path: string): string {
    return join(this.#root, ".mounts", sha256(path));
  }
}

/** A damaged record still shows that a disk belongs there. */
function parseRecord(point: string, text: string): DiskRecord {
  return { ...newRecord(point), ...jsonOrNull(text) };
}

function sha256(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

/** Device numbers change between boots. The birth time of the root directory does not, and no copy of the files preserves it. */
async function diskId(point: string, type: string): Promise<string | null> {
  if (type === "tmpfs") return null;
  const found = await stat(point, { bigint: true }).catch(() => null);
  return found?.birthtimeNs ? `${found.birthtimeNs}` : null;
}

/** Follows a path through its links, and past components that are missing. */
async function resolution(path: string): Promise<{ visited: Set<string>; realPath: string }> {
  const names = path.split("/");
  const visited = new Set<string>();
  let realPath = "/";
  for (let links = 0; names.length > 0 && links <= linksMax; ) {
    const next = join(realPath, names.shift()!);
    const target = await readlink(next).catch(() => null);
    if (target === null) {
      realPath = next;
      visited.add(next);
      continue;
    }
    links++;
    names.unshift(...target.split("/"));
    if (isAbsolute(target)) realPath = "/";
  }
  return { visited, realPath };
}

/** The type of the file system on each mount point. See proc_pid_mountinfo(5). */
export async function mountTable(): Promise<Map<string, string>> {
  const lines = (await readFile("/proc/self/mountinfo", "utf8")).trimEnd().split("\n");
  return new Map(
    lines
      .map((line) => line.split(" "))
      .map((fields) => [unescaped(fields[4]!), fields[fields.indexOf("-") + 1]!]),
  );
}

/** A path in /proc/PID/mountinfo. */
export function unescaped(field: string): string {
  return field.replace(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8)));
}

/** True for a file too. Throws if the path cannot be read, because it may then have files. */
export async function hasFiles(path: string): Promise<boolean> {
  try {
    for await (const { name } of await opendir(path)) if (name !== "lost+found") return true;
    return false;
  } catch (error) {
    if (errnoOf(error) !== "ENOENT" && errnoOf(error) !== "ENOTDIR") throw error;
    return existsSync(path);
  }
}
