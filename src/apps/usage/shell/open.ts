/** The part of usage-of-agent.ts that is loaded on demand. */
import { join, resolve } from "node:path";
import { containerNameOf, podIdOf, serviceOption } from "../../replicas/core/unit.ts";
import { Catalog } from "../../services/core/catalog.ts";
import type { LeaderAccess } from "../../services/shell/leader-access.ts";
import { ServiceError } from "../../spec/errors.ts";
import { volumesDirectory } from "../../spec/volumes.ts";
import { percentFull, type Sample } from "../core/samples.ts";
import { HistoryFiles } from "../host/history-files.ts";
import { KernelFiles } from "../host/kernel-files.ts";
import { type MeasuredReplica, takeSample } from "../host/sampler.ts";
import { ClusterUsage, type HostUsageSource } from "./cluster-usage.ts";
import { Collector } from "./collector.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import type { AgentConfig } from "../../../config/config.ts";
import type { Dialing } from "../../../host/tls/dialing.ts";
import { fixedLinkName } from "../../../network/host/netns/link-name.ts";
import type { Security } from "../../../trust/security.ts";
import { reportedDiskPercent } from "../../../units/core/report.ts";
import type { PassHolder } from "../../../units/shell/ports.ts";
import { hostAddresses } from "../../../agent/host-addresses.ts";
import type { UnitsOfAgent } from "../../runtime/open.ts";

export interface UsageSources {
  readonly units: UnitsOfAgent;
  readonly services: LeaderAccess;
  readonly routes: () => Promise<Sample["routes"]>;
  readonly security: Security | null;
  /** The token from the store, because workers cannot verify the token of a server. */
  readonly pass: PassHolder;
  readonly tls: Dialing;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface OpenedUsage {
  readonly own: HostUsageSource;
  readonly cluster: ClusterUsage;
  counters(): Promise<Sample>;
  record(): Promise<void>;
}

export function openCollector(
  { dataDir, machineId }: AgentConfig & { readonly machineId: string },
  { units, services, routes, security, pass, tls, signal, clock, logger }: UsageSources,
): OpenedUsage {
  const history = new HistoryFiles(join(dataDir, "usage"));
  const sources = {
    ...{ routes, clock, files: new KernelFiles(), replicas: () => measuredReplicas(units) },
    diskPaths: ["/", resolve(dataDir), "/var/lib/containers", volumesDirectory],
  };
  const collector = new Collector({
    ...{ history, signal, clock, logger: logger.child({ module: "usage" }) },
    sample: () => takeSample(sources),
  });
  const own: HostUsageSource = {
    current: () => collector.current(),
    history: (subject, window) => history.read(subject, window),
  };
  let reported = "";
  const reportDisks = ({ disks }: Sample): void => {
    const fullDisks = disks
      .map((disk) => ({ path: disk.path, percent: percentFull(disk) }))
      .filter(({ percent }) => percent >= reportedDiskPercent);
    if (JSON.stringify(fullDisks) !== reported) units.module.describe({ fullDisks });
    reported = JSON.stringify(fullDisks);
  };
  return {
    own,
    cluster: new ClusterUsage({
      ...{ machineId, own, pass, clock },
      hosts: () => hostAddresses({ units: units.module, security, tls }),
      catalog: () => services.cluster?.catalog ?? new Catalog(units.module.view.registry),
    }),
    counters: () => collector.counters(),
    record: () => collector.record(reportDisks),
  };
}

function measuredReplicas(units: UnitsOfAgent): MeasuredReplica[] {
  try {
    const running = units.replicas.all().filter(({ mayRun, unit }) => mayRun && !unit.settings.pullOnly);
    return running.map(({ unit }) => {
      const { name, settings } = unit;
      const shims = units.shimsOf(name);
      return {
        unit: name,
        service: settings.service,
        place: shims ? { shims } : { slice: serviceOption(unit, "Slice") },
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
