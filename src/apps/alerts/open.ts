/** Connects problems and alerts to the rest of the agent. The leader loads their code with the first service, alert or request. */

import { serveRoutes } from "../../api/serve-routes.ts";
import { hex, type MemberId } from "../../base/ids.ts";
import { sleep } from "../../base/sleep.ts";
import { agentVersion } from "../../base/version.ts";
import { readRecord } from "../../records/update.ts";
import { plainHosts } from "../../status/plain-hosts.ts";
import type { HostView } from "../../trust/core/messages.ts";
import type { OpenIngress } from "../ingress/open.ts";
import type { AppsContext } from "../runtime/open.ts";
import type { Secrets } from "../secrets/shell/store.ts";
import { recordKeys } from "../services/core/records.ts";
import type { TimelineStore } from "../timeline/shell/store.ts";
import { alertRoutes } from "./api/routes.ts";
import { alertsKey } from "./core/state.ts";
import { problemMetrics } from "./metrics.ts";

interface Context extends AppsContext, OpenIngress {
  readonly secrets: Secrets;
  readonly timeline: TimelineStore;
  upgradeProblem(): Promise<string | undefined>;
}

/** A leader that has lost its quorum must still be scraped. */
const scrapeWaitMs = 2000;

export function openAlerts(context: Context): void {
  const { kv, server, security, secrets, services, clock } = context;
  const leader = services.addTask({
    name: "alerts",
    isNeededFor: (key) => key.startsWith(recordKeys.state("")),
    // A later alert opens the task itself, because the leader adds it.
    isNeededAtStart: async () => security !== null && (await readRecord(kv, alertsKey)).revision > 0,
    async open(controller) {
      const { AlertOperations } = await import("./shell/operations.ts");
      const { post } = await import("./shell/post.ts");
      const { HttpClient } = await import("../../host/outgoing/http-client.ts");
      return new AlertOperations(controller, {
        post: post.bind(null, new HttpClient()),
        kv,
        timeline: context.timeline,
        clock,
        logger: context.logger.child({ module: "alerts" }),
        clusterId: server ? hex(server.identity.clusterId) : "",
        secrets: security && secrets,
        hosts: () => hostsOf(context),
        alarms: context.alarms,
        moreFacts: async () => ({
          upgradeProblem: await context.upgradeProblem(),
          credentials: await security?.credentials?.(),
        }),
      });
    },
  });
  context.serve(serveRoutes(alertRoutes, { leader }));
  context.failingRoutes.provide(async () => {
    const problems = (await leader.call("problems")).filter(({ kind }) => kind === "route-failing");
    return new Map(problems.map(({ subject, message, command }) => [subject, `${message}; run ${command}`]));
  });
  problemMetrics(context.metrics, async () => {
    // A cluster that is only a key-value store does not load the code.
    if (!services.cluster || !(leader.isOpen || security || context.units.view.registry.units.size > 0))
      return undefined;
    return Promise.race([
      (await leader.local())?.problems(),
      sleep(clock, scrapeWaitMs).then(() => undefined),
    ]);
  });
}

/** The same hosts and states as in `agent status`. */
async function hostsOf({ security, server, units }: Context): Promise<readonly HostView[]> {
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
