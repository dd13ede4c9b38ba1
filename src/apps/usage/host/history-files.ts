/** The rings of core/history.ts as files: one for the host, and one for each service that has run or been routed here within a week. */

import { constants, mkdir, open, readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports.ts";
import { runSliced } from "../../../base/time-slice.ts";
import { projectOf } from "../../spec/names.ts";
import {
  encodeRecord,
  minuteMs,
  offsetOf,
  type Point,
  type Ring,
  type RingFormat,
  recordBytes,
  ringFormats,
  type Series,
  seriesOf,
  totalSeries,
  type Window,
} from "../core/history.ts";
import type { HistoryQuery } from "../core/views.ts";

const hostFile = "host";
const servicePrefix = "service-";
const servicesMax = 1000;
/** The first is written. Files of the second were written by an earlier release, and are only read. */
const layouts = [
  { prefix: "v2-", format: ringFormats[2] },
  { prefix: "", format: ringFormats[1] },
] as const;
const sliceMs = 3;

export type Subject = Pick<HistoryQuery, "project" | "service">;

export class HistoryFiles {
  readonly #directory: string;
  readonly #clock: Pick<Clock, "now">;

  constructor(directory: string, clock: Pick<Clock, "now">) {
    this.#clock = clock;
    this.#directory = directory;
  }

  /** Nothing is synced: a power failure costs the last records. */
  async write(minute: number, points: { host: Point; services: ReadonlyMap<string, Point> }): Promise<void> {
    // Not recursive, so that a data directory that has been removed does not return.
    await mkdir(this.#directory, 0o700).catch((error: unknown) => {
      if (errnoOf(error) !== "EEXIST") throw error;
    });
    const services = await this.#services();
    await this.#put(hostFile, minute, points.host);
    for (const [service, point] of points.services) {
      if (services.size < servicesMax) services.add(service);
      if (services.has(service)) await this.#put(fileOf(service), minute, point);
    }
  }

  /** With an empty subject, the whole host. */
  async read({ project, service }: Subject, window: Window): Promise<Series> {
    const hostRings = await this.#rings(hostFile);
    const means = (rings: readonly Ring[]): Promise<Series> =>
      runSliced(seriesOf(rings, hostRings, window), sliceMs, this.#clock);
    if (project === undefined && service === undefined) return means(hostRings);
    let total = totalSeries([], window.steps);
    for (const name of await this.#services()) {
      if ((service ?? name) !== name || (project ?? projectOf(name)) !== projectOf(name)) continue;
      total = totalSeries([total, await means(await this.#rings(fileOf(name)))], window.steps);
    }
    return total;
  }

  /** Removes the files whose records are all too old, or were written by a clock that was far ahead. */
  async prune(wallMs: number): Promise<void> {
    for (const name of await readdir(this.#directory)) {
      const path = join(this.#directory, name);
      if (Math.abs(wallMs - (await stat(path)).mtimeMs) > layouts[0].format.minutes * minuteMs)
        await rm(path, { force: true });
    }
  }

  async #services(): Promise<Set<string>> {
    const names = await readdir(this.#directory).catch(() => []);
    const prefixes = layouts.map(({ prefix }) => prefix + servicePrefix);
    return new Set(
      names.flatMap((name) =>
        prefixes.flatMap((each) => (name.startsWith(each) ? name.slice(each.length) : [])),
      ),
    );
  }

  async #put(name: string, minute: number, point: Point): Promise<void> {
    const [{ prefix, format }] = layouts;
    await using file = await open(
      join(this.#directory, prefix + name),
      constants.O_WRONLY | constants.O_CREAT,
      0o600,
    );
    await file.write(encodeRecord(minute, point, format), 0, recordBytes(format), offsetOf(minute, format));
  }

  async #rings(name: string): Promise<Ring[]> {
    const rings = layouts.map(({ prefix, format }) => readRing(join(this.#directory, prefix + name), format));
    return (await Promise.all(rings)).flat();
  }
}

/** None if the file cannot be read. */
async function readRing(path: string, format: RingFormat): Promise<Ring | []> {
  try {
    await using file = await open(path);
    const { buffer, bytesRead } = await file.read({
      buffer: Buffer.allocUnsafe(format.minutes * recordBytes(format)),
    });
    return { ...format, bytes: buffer.subarray(0, bytesRead) };
  } catch {
    return [];
  }
}

function fileOf(service: string): string {
  return servicePrefix + encodeURIComponent(service);
}
