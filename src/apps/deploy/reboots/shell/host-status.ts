/** Adds to the status what an operator needs for maintenance: reboots, drains, and whether the cluster can lose a server. */
import { AgentError } from "../../../../base/errors.ts";
import { Instant } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports.ts";
import type { HostDrain } from "../../../../cluster/status/core/drain.ts";
import type { AgentStatus, HostStatus, StatusSource } from "../../../../cluster/status/document.ts";
import { quorumStatus, type ServerFacts } from "../../../../store/server/core/quorum.ts";
import type { Registry } from "../../../../units/core/registry.ts";
import { rebootingHost } from "../../../rollout/controller/core/views/maintenance.ts";

type Drains = Readonly<Record<string, HostDrain>>;

export interface HostStatusModules {
  readonly registry: () => Registry;
  readonly servers: () => Promise<readonly ServerFacts[]>;
  /** From the leader, by machine ID. */
  readonly drains: () => Promise<Drains>;
  readonly clock: Clock;
}

/** The status is needed most while there is no leader. */
const leaderWaitMs = 1800;

export function withMaintenance(source: StatusSource, modules: HostStatusModules): StatusSource {
  return {
    async status(signal: AbortSignal): Promise<AgentStatus> {
      const [status, servers, drains] = await Promise.all([
        source.status(signal),
        modules.servers(),
        drainsOf(modules),
      ]);
      const registry = modules.registry();
      const rebooting = rebootingHost(registry);
      const hosts = status.hosts.map((host): HostStatus => {
        const machine = status.machines.find(({ id, state }) => id === host.machineId && state === "live");
        const isDrained = registry.drains.has(host.machineId);
        return {
          ...host,
          ...(machine?.needsReboot !== undefined && { needsReboot: machine.needsReboot }),
          ...(host.machineId === rebooting && { isRebooting: true }),
          ...(isDrained && { drain: drains[host.machineId] ?? unknownDrain(host.name) }),
        };
      });
      return { ...status, hosts, ...(servers.length > 0 && { quorum: quorumStatus(servers) }) };
    },
  };
}

/** Empty if the leader does not respond, or runs the previous release. */
async function drainsOf({ registry, drains, clock }: HostStatusModules): Promise<Drains> {
  if (registry().drains.size === 0) return {};
  const timeout = Promise.withResolvers<Drains>();
  const timer = clock.at(Instant(clock.now() + leaderWaitMs), () => timeout.resolve({}));
  try {
    return await Promise.race([drains(), timeout.promise]);
  } catch (error) {
    if (error instanceof AgentError) return {};
    throw error;
  } finally {
    timer.cancel();
  }
}

function unknownDrain(name: string): HostDrain {
  const text = `${name} takes no new replicas, but the leader has not said whether it may be switched off`;
  return { operation: null, state: "unknown", maySwitchOff: false, text, moving: [], stays: [] };
}
