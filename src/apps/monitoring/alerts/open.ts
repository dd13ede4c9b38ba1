/** Connects problems and alerts to the rest of the agent. The leader loads their code with the first service, alert or request. */

import { unlessAgentError } from "../../../base/errors.ts";
import { formats } from "../../../base/format.ts";
import { hex, type MemberId } from "../../../base/ids.ts";
import { sleep } from "../../../base/sleep.ts";
import { agentVersion } from "../../../base/version.ts";
import { readRecord } from "../../../cluster/records/update.ts";
import type { StatusProblem } from "../../../cluster/status/document.ts";
import { plainHosts } from "../../../cluster/status/plain-hosts.ts";
import { sharedProblems } from "../../../cluster/status/shared-problems.ts";
import type { HostView } from "../../../cluster/trust/core/messages.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import type { NetworkModule } from "../../../network/shell/module.ts";
import { hostTimings } from "../../../units/core/host-timings.ts";
import { isUnreachable } from "../../../units/shell/peer-http.ts";
import type { AppsContext } from "../../replicas/runtime/open.ts";
import type { Secrets } from "../../replicas/secrets/shell/store.ts";
import { recordKeys } from "../../rollout/controller/core/records.ts";
import type { TimelineStore } from "../../rollout/timeline/shell/store.ts";
import type { OpenIngress } from "../../traffic/ingress/open.ts";
import { alertCommands } from "./api/commands.ts";
import { alertRoutes } from "./api/routes.ts";
import type { Facts } from "./core/facts.ts";
import { alertsKey } from "./core/state.ts";
import type { ClusterProblem, Overview } from "./core/views.ts";
import { problemMetrics } from "./metrics.ts";

interface Context extends AppsContext, OpenIngress {
  readonly secrets: Secrets;
  readonly timeline: TimelineStore;
  upgradeProblem(): Promise<string | undefined>;
  upgradeProgress(): Promise<Facts["upgrade"]>;
}

interface OpenAlerts {
  /** See cluster/status/gatherer.ts. */
  leaderProblems(): Promise<readonly (StatusProblem & { readonly id: string })[] | null>;
}

/** A leader that has lost its quorum must still be scraped. */
const scrapeWaitMs = 2000;

/** A leader that has just been lost must not delay the status for long. */
const statusWaitMs = 1000;

export function openAlerts(context: Context): OpenAlerts {
  const { kv, server, security, secrets, services, clock } = context;
  const { view } = context.units;
  let network: NetworkModule | null = null;
  context.onOverlay((_attacher, started) => {
    network = started;
  });
  const leader = services.addTask({
    name: "alerts",
    isNeededFor: (key) => key.startsWith(recordKeys.state("")),
    // A later alert opens the task itself, because the leader adds it.
    isNeededAtStart: async () => security !== null && (await readRecord(kv, alertsKey)).revision > 0,
    async open(controller) {
      const { AlertOperations } = await import("./shell/operations.ts");
      const { post } = await import("./shell/post.ts");
      const { HttpClient } = await import("../../../host/outgoing/http-client.ts");
      return new AlertOperations(controller, {
        post: post.bind(null, new HttpClient()),
        kv,
        timeline: context.timeline,
        clock,
        logger: context.logger.child({ module: "alerts" }),
        clusterId: server ? hex(server.identity.clusterId) : "",
        secrets: security && secrets,
        machineId: context.machineId,
        async isUnreachable(machine) {
          const { url } =
            (await context.hostAddresses()).find(({ machineId }) => machineId === machine) ?? {};
          return url !== undefined && isUnreachable(url, hostTimings.probe);
        },
        facts: () => factsOf(context, network),
      });
    },
  });
  const askProblems = () => leader.send(alertCommands.problems, { body: null });
  const askOverview = () => leader.send(alertCommands.overview, { body: null });
  const overview = async (): Promise<Overview> => {
    if (view.registry.format >= formats.outages) return askOverview();
    // The leader may run the previous release.
    const known = await unlessAgentError(askOverview());
    return known ?? { problems: (await askProblems()).map(withAdvice), outages: [], planned: [] };
  };
  context.serve(serveRoutes(alertRoutes, { leader, overview }));
  context.failingRoutes.provide(async () => {
    const problems = (await askProblems()).filter(({ kind }) => kind === "route-failing");
    return new Map(
      problems.map(withAdvice).map(({ subject, message, advice }) => [subject, `${message}; ${advice}`]),
    );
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
  return {
    async leaderProblems() {
      if (!security && view.registry.records.size === 0) return null;
      const listed = await Promise.race([unlessAgentError(askProblems()), sleep(clock, statusWaitMs)]);
      if (!listed) return null;
      return listed
        .filter(isOfTheCluster)
        .map(withAdvice)
        .map(({ id, kind, message, advice }) => ({ id, kind, problem: message, advice }));
    },
  };
}

function isOfTheCluster({ id, kind }: ClusterProblem): boolean {
  return ["store-alarm", "security", "backup-failed"].includes(kind) || id.startsWith("credentials:");
}

/** For the list of a leader of the previous release. */
function withAdvice(problem: ClusterProblem): ClusterProblem {
  return {
    ...problem,
    advice: problem.advice ?? `run ${problem.command}`,
    canAcknowledge: Boolean(problem.canAcknowledge),
  };
}

async function factsOf(context: Context, network: NetworkModule | null): Promise<Omit<Facts, "cluster">> {
  const secured = await context.security?.status();
  return {
    upgradeProblem: await context.upgradeProblem(),
    upgrade: await context.upgradeProgress(),
    credentials: await context.security?.credentials?.(),
    hosts: secured?.hosts ?? (await derivedHosts(context)),
    keepsHosts: secured !== undefined,
    shared: sharedProblems({ alarms: context.alarms(), network, secured }),
  };
}

/** The same hosts and states as in `agent status`. */
async function derivedHosts({ server, units }: Context): Promise<readonly HostView[]> {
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
