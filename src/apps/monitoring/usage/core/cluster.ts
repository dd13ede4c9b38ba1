/** Combines the reports of all hosts. */
import { printable } from "../../../../base/printable.ts";
import { projectOf } from "../../../spec/model/names.ts";
import type { Volume } from "../../../spec/model/volumes.ts";
import { type HostReport, recordOf, sum, totalOf } from "./samples.ts";
import { figureNames, type Limits, type ServiceUsage, trafficNames, type Usage } from "./views.ts";

export interface HostResponse<Value> {
  readonly name: string;
  readonly machineId: string;
  readonly value: Value;
}

const limitNames = ["cpuLimitMillis", "memoryLimitBytes"] as const;
const entriesMax = 5000;
const disksMax = 8;
const textMax = 256;

type Fields = Readonly<Record<string, unknown>>;

export function amountOf(value: unknown): number | null {
  return typeof value === "number" && value >= 0 ? Math.min(value, Number.MAX_SAFE_INTEGER) : null;
}

/** Reduces what another host sent to bounded, printable values. */
export function readHostReport(json: unknown): HostReport {
  const fieldsOf = (value: unknown): Fields => (value ?? {}) as Fields;
  const listOf = (value: unknown, max: number): Fields[] =>
    Array.isArray(value) ? value.slice(0, max).map(fieldsOf) : [];
  const line = (text: unknown): string => (typeof text === "string" ? printable(text.slice(0, textMax)) : "");
  const figures = (given: Fields) =>
    recordOf([...figureNames, ...limitNames], (name) => amountOf(given[name]));
  const { host, disks, replicas, routes } = fieldsOf(json);
  return {
    host: figures(fieldsOf(host)),
    disks: listOf(disks, disksMax).map(({ path, usedBytes, totalBytes }) => ({
      path: line(path),
      usedBytes: amountOf(usedBytes) ?? 0,
      totalBytes: amountOf(totalBytes) ?? 0,
    })),
    replicas: listOf(replicas, entriesMax).map((given) => ({
      unit: line(given.unit),
      service: line(given.service),
      ...figures(given),
    })),
    routes: listOf(routes, entriesMax).map((given) => ({
      service: line(given.service),
      ...recordOf(trafficNames, (name) => amountOf(given[name])),
    })),
  };
}

/** `services` are the names in the registry. The replicas of a removed service are listed until they have stopped. */
export function usageOf(
  reports: readonly HostResponse<HostReport>[],
  { services, volumes }: { readonly services: Iterable<string>; readonly volumes: readonly Volume[] },
): Pick<Usage, "hosts" | "services" | "replicas"> {
  const replicas = reports.flatMap(({ name, value }) =>
    value.replicas.map((each) => ({ ...each, host: name })),
  );
  const replicasOf = Map.groupBy(replicas, ({ service }) => service);
  const routesOf = Map.groupBy(
    reports.flatMap(({ value }) => value.routes),
    ({ service }) => service,
  );
  const volumesOf = Map.groupBy(
    volumes.flatMap(({ services, sizeBytes }) => services.map((service) => ({ service, sizeBytes }))),
    ({ service }) => service,
  );
  const serviceUsage = (name: string): ServiceUsage => {
    const own = replicasOf.get(name) ?? [];
    return {
      name,
      project: projectOf(name),
      replicas: own.length,
      ...totalOf(figureNames, own),
      ...totalLimits(own),
      ...totalOf(trafficNames, routesOf.get(name) ?? []),
      volumeBytes: sum((volumesOf.get(name) ?? []).map(({ sizeBytes }) => sizeBytes)),
    };
  };
  return {
    hosts: reports
      .map(({ name, machineId, value: { host, disks, replicas } }) => ({
        ...{ name, machineId, replicas: replicas.length },
        ...host,
        disks,
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
    services: [...services].sort().map(serviceUsage),
    replicas: replicas.sort((a, b) => (a.unit < b.unit ? -1 : 1)),
  };
}

/** One replica without a limit leaves the service without one. */
function totalLimits(replicas: readonly Limits[]): Limits {
  return recordOf(limitNames, (name) => {
    const limits = replicas.map((replica) => replica[name]);
    return limits.includes(null) ? null : sum(limits);
  });
}
