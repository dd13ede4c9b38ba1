/** One server keeps a copy of each other host's history, so that the charts outlast the host. */
import { utf8 } from "../../../../base/bytes.ts";
import { crc32c } from "../../../../base/crc32c.ts";
import { amountOf } from "./cluster.ts";
import { type Point, type Series, storedNames, totalSeries } from "./history.ts";
import { recordOf } from "./samples.ts";

/** One record of each of a host's files. */
export interface MinutePoints {
  readonly minute: number;
  readonly host: Point;
  readonly services: readonly (readonly [name: string, point: Point])[];
}

/** A host keeps this many for a server that has missed a turn. */
export const recentMinutesMax = 5;
const servicesMax = 1000;
/** Of one server. Each grows to half a megabyte, on the disk of the store. */
const filesMax = 1000;
const serviceName = /^[\w.-]{1,200}$/;

/** The name of the server that copies a host. A change of the servers moves few copies (rendezvous hashing). */
export function keeperOf(host: string, servers: readonly string[]): string | undefined {
  const weight = (server: string): number =>
    Math.imul(crc32c(0, utf8.encode(`${host} ${server}`)), 0x9e3779b1) >>> 0;
  return servers.filter((server) => server !== host).sort((a, b) => weight(a) - weight(b))[0];
}

/** Reduces what another host sent to bounded numbers. */
export function readRecentPoints(json: unknown): MinutePoints[] {
  const listOf = (value: unknown, max: number): unknown[] =>
    Array.isArray(value) ? value.slice(0, max) : [];
  const pointOf = (value: unknown): Point =>
    recordOf(storedNames, (name) => amountOf((value as Point | null)?.[name]));
  return listOf(json, recentMinutesMax).flatMap((each) => {
    const { minute = -1, host, services } = (each ?? {}) as Partial<MinutePoints>;
    if (!Number.isInteger(minute) || minute < 0 || minute >= 2 ** 32) return [];
    const named = listOf(services, servicesMax).flatMap((entry) => {
      const [name, point] = listOf(entry, 2);
      return typeof name === "string" && serviceName.test(name) ? [[name, pointOf(point)] as const] : [];
    });
    return { minute, host: pointOf(host), services: named };
  });
}

/** Leaves out the services that the host neither ran nor served. Beyond its share of the files, those with a replica come first. */
export function worthCopying(recent: readonly MinutePoints[], hosts: number): MinutePoints[] {
  return recent.map((each) => {
    const byName = each.services.toSorted(([a], [b]) => (a < b ? -1 : 1));
    const running = byName.filter(([, point]) => point.memoryBytes);
    const served = byName.filter(([, point]) => !point.memoryBytes && point.requestsPerSecond);
    return { ...each, services: [...running, ...served].slice(0, Math.ceil(filesMax / hosts)) };
  });
}

/** Several servers have parts of one host's history if its keeper has changed. */
export function mergedCopies(copies: readonly unknown[], steps: number): Series {
  const parts = copies.map((copy) => totalSeries([copy], steps));
  return recordOf(storedNames, (name) =>
    Array.from(
      { length: steps },
      (_, step) => parts.map((part) => part[name][step]).find((each) => each !== null) ?? null,
    ),
  );
}
