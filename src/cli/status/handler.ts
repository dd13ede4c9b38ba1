import type { ClusterProblem, Overview } from "../../apps/monitoring/alerts/core/views.ts";
import { printable } from "../../base/printable.ts";
import type { AgentStatus } from "../../cluster/status/document.ts";
import type { ApiClient } from "../client.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError } from "../errors.ts";
import { show, wantsJson } from "../output.ts";
import { overviewLines, problemLines } from "./problems.ts";
import { screen } from "./screen.ts";

/** A leader that has just been lost must not delay the rest of the status for long. */
const problemsTimeoutMs = 5000;

export const handleStatus: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const status = await client.call("GET /argosy/v1/status");
  const found = await clusterProblems(client, status);
  const overview = typeof found === "string" ? undefined : found;
  const listed = overview?.problems;
  const isShort =
    listed && !given.flag("verbose") && !wantsJson(given) && (await terminal.screen?.())?.hasOutput;
  const text = (isShort && (await shortText(client, status, listed))) || screen(status, listed);
  const lead = overviewLines(overview ?? {}).map((line) => `${printable(line)}\n`);
  const json = { ...status, clusterProblems: listed, outages: overview?.outages, planned: overview?.planned };
  show(given, terminal, json, () => lead.join("") + text);
  const checksAll = given.flag("check-all");
  if (typeof found === "string" && !checksAll && !status.isOwnHostOnly && status.cluster.leader !== null)
    terminal.complain(`agent: warning: cannot list the problems of services: ${found}`);
  if (!checksAll && !given.flag("check")) return 0;
  const down =
    status.hosts?.filter(({ state }) => state === "down").map(({ name }) => `host ${name} is down`) ?? [];
  const failures = new Set([
    ...(status.cluster.leader === null ? ["the cluster has no leader"] : []),
    ...down,
    ...(checksAll ? problemLines(status, listed ?? []) : []),
    ...(checksAll && typeof found === "string" ? [`cannot list the problems of services: ${found}`] : []),
  ]);
  for (const failure of failures) terminal.complain(`check failed: ${failure}`);
  return failures.size > 0 ? 1 : 0;
};

/** Null for a cluster without projects that runs plain units, which only the tables show. */
async function shortText(
  client: ApiClient,
  status: AgentStatus,
  found: readonly ClusterProblem[],
): Promise<string | null> {
  const { readDetails, summary } = await import("./summary.ts");
  const details = await readDetails(client);
  const isCovered = details && (details.projects.length > 0 || status.units.length === 0);
  return isCovered ? summary(status, found, details, Date.now()) : null;
}

/** A string says why there is no list. */
async function clusterProblems(client: ApiClient, status: AgentStatus): Promise<Overview | string> {
  if (status.isOwnHostOnly) return "this host is a worker; run the command on a server";
  if (status.cluster.leader === null) return "only the leader knows them";
  try {
    return await client.call("GET /argosy/v1/problems", { timeoutMs: problemsTimeoutMs });
  } catch (error) {
    if (error instanceof CliError) return error.message;
    throw error;
  }
}
