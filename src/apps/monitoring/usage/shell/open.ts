/** Puts together this host's collector and the queries over all hosts. */

import { join, resolve } from "node:path";
import { messageOf } from "../../../../base/errors.ts";
import { sleep } from "../../../../base/sleep.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { fixedLinkName } from "../../../../network/host/netns/link-name.ts";
import { reportedDiskPercent } from "../../../../units/core/report.ts";
import { containerNameOf, podIdOf } from "../../../replicas/driver/core/unit.ts";
import type { AppsContext, Runtime } from "../../../replicas/runtime/open.ts";
import { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { volumesDirectory } from "../../../spec/model/volumes.ts";
import { worthCopying } from "../core/copies.ts";
import { minuteMs } from "../core/history.ts";
import { percentFull, type Sample } from "../core/samples.ts";
import { HistoryCopies } from "../host/history-copies.ts";
import { HistoryFiles } from "../host/history-files.ts";
import { KernelFiles } from "../host/kernel-files.ts";
import { type MeasuredReplica, takeSample } from "../host/sampler.ts";
import { ClusterUsage, type HostUsageSource } from "./cluster-usage.ts";
import { Collector } from "./collector.ts";

export interface UsageContext extends AppsContext {
  readonly routeTraffic: () => Promise<Sample["routes"]>;
}

export interface OpenedUsage {
  readonly own: HostUsageSource;
  readonly cluster: ClusterUsage;
  counters(): Promise<Sample>;
  record(): Promise<void>;
}

const copyDelayMs = 3000;

export function openCollector(context: UsageContext): OpenedUsage {
  const {
    machineId,
    units,
    runtime,
    services,
    routeTraffic: routes,
    storePass: pass,
    clock,
    logger,
  } = context;
  const { dataDir } = context.config;
  const { signal } = context.scope;
  const history = new HistoryFiles(join(dataDir, "usage"), clock);
  const copies = new HistoryCopies(join(dataDir, "usage-copies"), clock);
  const sources = {
    ...{ routes, clock, files: new KernelFiles(), replicas: () => measuredReplicas(runtime) },
    diskPaths: ["/", resolve(dataDir), "/var/lib/containers", volumesDirectory],
  };
  const collector = new Collector({
    ...{ history, signal, clock, logger: logger.child({ module: "usage" }) },
    sample: () => takeSample(sources),
  });
  const own: HostUsageSource = {
    current: () => collector.current(),
    history: (subject, window) => history.read(subject, window),
    recent: () => collector.recentPoints,
    copy: (machine, subject, window) => copies.read(machine, subject, window),
  };
  let reported = "";
  const reportDisks = ({ disks }: Sample): void => {
    const fullDisks = disks
      .map((disk) => ({ path: disk.path, percent: percentFull(disk) }))
      .filter(({ percent }) => percent >= reportedDiskPercent);
    if (JSON.stringify(fullDisks) !== reported) units.describe({ fullDisks });
    reported = JSON.stringify(fullDisks);
  };
  const cluster = new ClusterUsage({
    ...{ machineId, own, pass, clock },
    hosts: context.hostAddresses,
    kept: context.keptConnections,
    serverNames: () => context.server?.store.members.list().map(({ name }) => name) ?? [],
    catalog: () => services.cluster?.catalog ?? new Catalog(units.view.registry),
  });
  return {
    own,
    cluster,
    counters: () => collector.counters(),
    async record() {
      await Promise.all([
        collector.record(reportDisks),
        context.server && keepCopies(cluster, copies, context),
      ]);
    },
  };
}

/** Runs until the agent stops, each time a few seconds after the hosts have recorded a minute. */
async function keepCopies(
  cluster: ClusterUsage,
  copies: HistoryCopies,
  context: UsageContext,
): Promise<void> {
  const { units, scope, clock, logger } = context;
  for (let round = 0; ; round++) {
    await sleep(clock, minuteMs + copyDelayMs - (clock.wallMs() % minuteMs), scope.signal);
    if (scope.signal.aborted) return;
    try {
      if (round % 60 === 0) await copies.prune(clock.wallMs());
      if (units.view.registry.units.size === 0) continue;
      const hosts = await cluster.recentPoints();
      for (const { machineId, value } of hosts)
        await copies.write(machineId, worthCopying(value, hosts.length));
    } catch (error) {
      logger.debug({ problem: messageOf(error) }, "failed to copy the usage of other hosts");
    }
  }
}

function measuredReplicas(runtime: Runtime): MeasuredReplica[] {
  try {
    const running = runtime.replicas.all().filter(({ mayRun, unit }) => mayRun && !unit.settings.pullOnly);
    return running.map(({ unit, slice }) => {
      const { name, settings } = unit;
      const shims = runtime.shimsOf(name);
      return {
        unit: name,
        service: settings.service,
        place: shims ? { shims } : { slice },
        link:
          settings.network === "overlay" ? fixedLinkName(podIdOf(settings) ?? containerNameOf(name)) : null,
        cpuLimitMillis: settings.cpuMillis || null,
        memoryLimitBytes: settings.memoryBytes || null,
      };
    });
  } catch (error) {
    // The host has no service manager.
    if (error instanceof ServiceError) return [];
    throw error;
  }
}
