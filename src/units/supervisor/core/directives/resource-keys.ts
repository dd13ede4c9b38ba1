/** The keys of ResourceSettings, with those of control groups v1 in terms of v2. */
import type { Amount, ResourceSettings } from "./resource-settings.ts";
import { type Draft, type Reader, type SettingTable, settingsOf } from "./setting.ts";
import { parseTimeSpan } from "./time-span.ts";
import { integerWithin, parseSize } from "./values.ts";

export type ResourceDraft = Draft<ResourceSettings>;

export function newResourceDraft(): ResourceDraft {
  return {
    memoryMin: null,
    memoryLow: null,
    memoryHigh: null,
    memoryMax: null,
    memorySwapMax: null,
    tasksMax: null,
    cpuQuota: null,
    cpuQuotaPeriodMs: 100,
    cpuWeight: null,
    ioWeight: null,
  };
}

const { resettable } = settingsOf<ResourceDraft>();

/** `50%`, `12.5%` as a fraction. */
function parseShare(text: string): number | undefined {
  const percent = /^(\d+(?:\.\d{1,2})?)%$/.exec(text)?.[1];
  return percent === undefined ? undefined : Number(percent) / 100;
}

/** An amount; below `min` it is refused. */
function amount(min: number, read: (text: string) => number | undefined): Reader<Amount> {
  return (text) => {
    if (text === "infinity") return "infinity";
    const share = parseShare(text);
    if (share !== undefined) return share <= 1 ? { share } : undefined;
    const absolute = read(text);
    return absolute !== undefined && absolute >= min ? absolute : undefined;
  };
}

const anyBytes = amount(0, parseSize);
const someBytes = amount(1, parseSize);
const count = integerWithin(1, Number.MAX_SAFE_INTEGER);
const weight = integerWithin(1, 10_000);

/** A weight of control groups v1, whose default `usual` is the 100 of v2. */
function oldWeight(min: number, max: number, usual: number): Reader<number> {
  const read = integerWithin(min, max);
  return (text) => {
    const old = read(text);
    return old === undefined ? undefined : Math.min(10_000, Math.max(1, Math.floor((old * 100) / usual)));
  };
}

export const resourceKeys: SettingTable<ResourceDraft> = new Map([
  ["MemoryMin", resettable("memoryMin", anyBytes, null)],
  ["MemoryLow", resettable("memoryLow", anyBytes, null)],
  ["MemoryHigh", resettable("memoryHigh", someBytes, null)],
  ["MemoryMax", resettable("memoryMax", someBytes, null)],
  ["MemoryLimit", resettable("memoryMax", someBytes, null)],
  ["MemorySwapMax", resettable("memorySwapMax", anyBytes, null)],
  ["TasksMax", resettable("tasksMax", amount(1, count), null)],
  ["CPUQuota", resettable("cpuQuota", (text) => parseShare(text) || undefined, null)],
  ["CPUQuotaPeriodSec", resettable("cpuQuotaPeriodMs", parseTimeSpan, 100)],
  ["CPUWeight", resettable("cpuWeight", (text) => (text === "idle" ? text : weight(text)), null)],
  ["CPUShares", resettable("cpuWeight", oldWeight(2, 262_144, 1024), null)],
  ["IOWeight", resettable("ioWeight", weight, null)],
  ["BlockIOWeight", resettable("ioWeight", oldWeight(10, 1000, 500), null)],
]);
