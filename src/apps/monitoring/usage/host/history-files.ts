/** The rings of core/history.ts as files: one for the host, and one for each service that has run or been routed here within a week. */

import { constants, mkdir, open, readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports.ts";
import { runSliced } from "../../../../base/time-slice.ts";
import { projectOf } from "../../../spec/model/names.ts";
import {
  encodeRecord,
  minuteMs,
  offsetOf,
  type Point,
  recordBytes,
  ringMinutes,
  type Series,
  seriesOf,
  totalSeries,
  type Window,
} from "../core/history.ts";
import type { HistoryQuery } from "../core/views.ts";

const hostFile = "v2-host";
const servicePrefix = "v2-service-";
const servicesMax = 1000;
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
    const hostRing = await this.#ring(hostFile);
    const means = (ring: Buffer): Promise<Series> =>
      runSliced(seriesOf(ring, hostRing, window), sliceMs, this.#clock);
    if (project === undefined && service === undefined) return means(hostRing);
    let total = totalSeries([], window.steps);
    for (const name of await this.#services()) {
      if ((service ?? name) !== name || (project ?? projectOf(name)) !== projectOf(name)) continue;
      total = totalSeries([total, await means(await this.#ring(fileOf(name)))], window.steps);
    }
    return total;
  }

  /** Removes the files whose records are all too old, or were written by a clock that was far ahead. */
  async prune(wallMs: number): Promise<void> {
    for (const name of await readdir(this.#directory)) {
      const path = join(this.#directory, name);
      if (Math.abs(wallMs - (await stat(path)).mtimeMs) > ringMinutes * minuteMs)
        await rm(path, { force: true });
    }
  }

  async #services(): Promise<Set<string>> {
    const names = await readdir(this.#directory).catch(() => []);
    return new Set(
      names.flatMap((name) => (name.startsWith(servicePrefix) ? name.slice(servicePrefix.length) : [])),
    );
  }

  async #put(name: string, minute: number, point: Point): Promise<void> {
    await using file = await open(join(this.#directory, name), constants.O_WRONLY | constants.O_CREAT, 0o600);
    await file.write(encodeRecord(minute, point), 0, recordBytes, offsetOf(minute));
  }

  /** Empty if the file cannot be read. */
  async #ring(name: string): Promise<Buffer> {
    try {
      await using file = await open(join(this.#directory, name));
      const { buffer, bytesRead } = await file.read({
        buffer: Buffer.allocUnsafe(ringMinutes * recordBytes),
      });
      return buffer.subarray(0, bytesRead);
    } catch {
      return Buffer.alloc(0);
    }
  }
}

function fileOf(service: string): string {
  return servicePrefix + encodeURIComponent(service);
}
