/** The usage as tables. */
import { percentFull } from "../../apps/monitoring/usage/core/samples.ts";
import type { Figures, HostUsage, Limits, Usage } from "../../apps/monitoring/usage/core/views.ts";
import { binarySizeText } from "../../base/size-text.ts";
import { columns } from "../table.ts";

export const views = ["hosts", "services", "replicas"] as const;
export type View = (typeof views)[number];
export type SortKey = "cpu" | "memory" | "disk" | "network" | "name";

const weights: Readonly<Record<SortKey, (figures: Figures) => number>> = {
  cpu: ({ cpuMillis }) => Math.round((cpuMillis ?? 0) / 10),
  memory: ({ memoryBytes }) => memoryBytes ?? 0,
  disk: (each) => (each.readBytesPerSecond ?? 0) + (each.writtenBytesPerSecond ?? 0),
  network: (each) => (each.receivedBytesPerSecond ?? 0) + (each.sentBytesPerSecond ?? 0),
  name: () => 0,
};

const figureCells = {
  CPUS: ({ cpuMillis, cpuLimitMillis }: Figures & Limits) =>
    against(cpuMillis, cpuLimitMillis, (millis) => `${Number((millis / 1000).toFixed(2))}`),
  MEMORY: ({ memoryBytes, memoryLimitBytes }: Figures & Limits) =>
    against(memoryBytes, memoryLimitBytes, short),
  "READ/S": ({ readBytesPerSecond }: Figures) => size(readBytesPerSecond),
  "WRITE/S": ({ writtenBytesPerSecond }: Figures) => size(writtenBytesPerSecond),
  "IN/S": ({ receivedBytesPerSecond }: Figures) => size(receivedBytesPerSecond),
  "OUT/S": ({ sentBytesPerSecond }: Figures) => size(sentBytesPerSecond),
};

/** The lists arrive in name order, and rows with the same weight keep it. A table that exceeds `width` loses its least important columns. */
export function usageText(
  { hosts, services, replicas }: Usage,
  shown: readonly View[],
  sort: SortKey,
  width: number = Number.POSITIVE_INFINITY,
): string {
  const table = <Row extends Figures>(
    view: View,
    rows: readonly Row[],
    cells: Readonly<Record<string, (row: Row) => string | number | null>>,
  ): string => {
    if (rows.length === 0) return `no ${view}\n`;
    const text = columns(
      rows.toSorted((a, b) => weights[sort](b) - weights[sort](a)),
      cells,
    );
    const spare = (sort === "disk" ? [] : ["READ/S", "WRITE/S"])
      .concat("REPLICAS")
      .find((name) => name in cells);
    if (!spare || text.split("\n").every((line) => line.length <= width)) return text;
    const { [spare]: _spare, ...fewer } = cells;
    return table(view, rows, fewer);
  };
  const perSecond = (rate: number | null): number | null => rate && Number(rate.toFixed(1));
  const tables = {
    hosts: () =>
      table("hosts", hosts, {
        HOST: (each) => each.name,
        REPLICAS: (each) => each.replicas,
        ...figureCells,
        DISK: fullestDisk,
      }),
    services: () =>
      table("services", services, {
        SERVICE: (each) => each.name,
        REPLICAS: (each) => each.replicas,
        ...figureCells,
        VOLUMES: (each) => size(each.volumeBytes),
        "REQ/S": (each) => perSecond(each.requestsPerSecond),
        "5XX/S": (each) => perSecond(each.errorsPerSecond),
      }),
    replicas: () =>
      table("replicas", replicas, {
        REPLICA: (each) => each.unit.replace(/\.service$/, ""),
        HOST: (each) => each.host,
        ...figureCells,
      }),
  };
  return shown.map((view) => tables[view]()).join("\n");
}

/** `0.5/2 (25%)`, or `0.5` without a limit. */
function against(used: number | null, limit: number | null, text: (value: number) => string): string | null {
  if (used === null) return null;
  return limit ? `${text(used)}/${text(limit)} (${Math.round((100 * used) / limit)}%)` : text(used);
}

function fullestDisk({ disks }: HostUsage): string | null {
  const [disk] = disks.toSorted((a, b) => percentFull(b) - percentFull(a));
  return disk ? `${short(disk.usedBytes)}/${short(disk.totalBytes)} (${percentFull(disk)}%)` : null;
}

/** As in `df -h`: 512, 1.5K, 20M. */
function short(bytes: number): string {
  const [, amount, unit] = /^(\S+) ([KMGT]?)/.exec(binarySizeText(Math.round(bytes)))!;
  return `${Number(amount) < 10 ? amount : Math.round(Number(amount))}${unit}`;
}

function size(bytes: number | null): string | null {
  return bytes === null ? null : short(bytes);
}
