/** Connects problems and alerts to the rest of the agent. The leader loads their code with the first service, alert or request. */
import type { FastifyPluginAsync } from "fastify";
import { serveRoutes } from "../../api/serve-routes.ts";
import { alertRoutes } from "./api/routes.ts";
import { alertsKey } from "./core/state.ts";
import type { AlertOperations } from "./shell/operations.ts";
import type { Secrets } from "../secrets/shell/store.ts";
import type { Controller } from "../services/shell/controller.ts";
import type { LeaderAccess } from "../services/shell/leader-access.ts";
import { LeaderCommands } from "../services/shell/leader-commands.ts";
import { utf8 } from "../../base/bytes.ts";
import { hex, type MemberId } from "../../base/ids.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import { sleep } from "../../base/sleep.ts";
import { agentVersion } from "../../base/version.ts";
import type { Server } from "../../server/server-types.ts";
import type { KvClient } from "../../store/kv.ts";
import type { HostView } from "../../trust/core/messages.ts";
import type { Security } from "../../trust/security.ts";
import type { UnitsModule } from "../../units/shell/units.ts";
import { readUpgrade } from "../../upgrade/shell/store.ts";
import { alarmsOf } from "../../agent/ops.ts";
import { plainHosts } from "../../status/plain-hosts.ts";

interface AlertsModules {
  readonly kv: KvClient;
  readonly server: Server | null;
  readonly security: Security | null;
  readonly secrets: Secrets;
  readonly services: LeaderAccess;
  readonly units: UnitsModule;
  readonly clock: Clock;
  readonly logger: Logger;
}

const startCheckMs = 30_000;

/** Returns the routes. */
export function openAlerts(modules: AlertsModules): FastifyPluginAsync {
  const { kv, server, security, secrets, services, clock } = modules;
  const leader = new LeaderCommands<AlertOperations>("alerts", services.modules);
  const hasAlerts = (): Promise<boolean> =>
    kv.range({ key: utf8.encode(alertsKey), count_only: true }).then(
      ({ count }) => count > 0,
      () => true,
    );
  const startWhenNeeded = async (controller: Controller): Promise<void> => {
    await controller.ready;
    // A later alert starts the watch itself, because the leader adds it.
    const isWanted = security !== null && (await hasAlerts());
    while (!isWanted && !controller.isClosed && controller.cluster.catalog.names.size === 0)
      await sleep(clock, startCheckMs, controller.signal);
    if (!controller.isClosed) await leader.local();
  };
  services.onLead((controller) => {
    leader.lead(controller, async () => {
      const { AlertOperations } = await import("./shell/operations.ts");
      const { post } = await import("./shell/post.ts");
      const { HttpClient } = await import("../../host/outgoing/http-client.ts");
      return new AlertOperations(controller, {
        post: post.bind(null, new HttpClient()),
        ...{ kv, clock, logger: modules.logger.child({ module: "alerts" }) },
        clusterId: server ? hex(server.identity.clusterId) : "",
        secrets: security && secrets,
        hosts: () => hostsOf(modules),
        alarms: () => alarmsOf(server),
        moreFacts: async () => ({
          upgradeProblem: await upgradeProblemOf(server),
          credentials: await security?.credentials?.(),
        }),
      });
    });
    void startWhenNeeded(controller);
  });
  return serveRoutes(alertRoutes, { leader });
}

async function upgradeProblemOf(server: Server | null): Promise<string | undefined> {
  if (!server || alarmsOf(server).includes("CORRUPT")) return undefined;
  const { upgrade } = await readUpgrade(server, "local");
  return upgrade?.state === "stopped" ? (upgrade.problem ?? "see its status") : undefined;
}

/** The same hosts and states as in `agent status`. */
async function hostsOf({ security, server, units }: AlertsModules): Promise<readonly HostView[]> {
  if (security) return (await security.status()).hosts;
  const own = server?.identity.memberId;
  const members = (server?.store.members.list() ?? []).map((member) => ({
    ...member,
    id: hex(member.ID),
    leader: member.ID === own,
    reachable: member.ID === own || server!.transport.active().has(member.ID as MemberId),
  }));
  const self = { name: "", memberId: own ? hex(own) : "", role: "server", version: agentVersion } as const;
  return plainHosts(self, members, await units.machines({ withLost: true }));
}
