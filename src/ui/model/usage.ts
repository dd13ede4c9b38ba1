/** Adds up the current usage of the cluster, a host, a project or a service. */
import {
  figureNames,
  type HistoryQuery,
  type Limits,
  type SeriesName,
  trafficNames,
  type Usage,
  type UsageHistory,
} from "../../apps/monitoring/usage/core/views.ts";

export type Subject = Pick<HistoryQuery, "host" | "project" | "service">;
export type Current = Limits & { readonly [Name in SeriesName]?: number | null };

/** `host` is a machine ID. There is a limit only if every part has one. */
export function currentOf({ hosts, services }: Usage, { host, project, service }: Subject): Current {
  const own = services.filter(
    (each) => each.name === (service ?? each.name) && each.project === (project ?? each.project),
  );
  const parts =
    (service ?? project) ? own : hosts.filter(({ machineId }) => machineId === (host ?? machineId));
  const limit = (name: keyof Limits): number | null =>
    parts.every((part) => part[name] !== null) ? total<Limits>(parts, (part) => part[name]) : null;
  return {
    ...Object.fromEntries(
      figureNames.map((name) => [name, total<Current>(parts, (part) => part[name] ?? null)]),
    ),
    ...Object.fromEntries(trafficNames.map((name) => [name, host ? null : total(own, (each) => each[name])])),
    cpuLimitMillis: limit("cpuLimitMillis"),
    memoryLimitBytes: limit("memoryLimitBytes"),
  };
}

/** Each host stores its own history, so a response lacks the requests of an unreachable host. Those already loaded are kept. */
export function withEarlierRequests(history: UsageHistory, earlier: UsageHistory | undefined): UsageHistory {
  if (!earlier || history.unreachable.length === 0) return history;
  const series = { ...history.series };
  for (const name of trafficNames)
    series[name] = history.times.map((time, at) => {
      const [loaded, current] = [earlier.series[name][earlier.times.indexOf(time)], history.series[name][at]];
      return typeof loaded === "number" ? Math.max(loaded, current ?? 0) : (current ?? null);
    });
  return { ...history, series };
}

/** Null if no item has the figure. */
function total<Item>(items: readonly Item[], figure: (item: Item) => number | null): number | null {
  const known = items.flatMap((item) => figure(item) ?? []);
  return known.length > 0 ? known.reduce((sum, value) => sum + value) : null;
}
