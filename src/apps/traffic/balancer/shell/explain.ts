/** Gathers the facts for `agent net explain SERVICE:PORT`. */

import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { Commands } from "../../../../host/command/commands.ts";
import { AgentApiError } from "../../../../host/routes/argosy-errors.ts";
import { type NetworkSource, noSubnet } from "../../../../network/api/network.ts";
import type { Explanation } from "../../../../network/core/explain.ts";
import { serviceTable } from "../../../../network/core/firewall/service-table.ts";
import { Nft } from "../../../../network/host/nft/nft.ts";
import type { BalancerReport } from "../../../../units/core/report.ts";
import type { Directory } from "../../../rollout/controller/shell/directory.ts";
import { projectOf, resolveName } from "../../../spec/model/names.ts";
import { explainService, findDestination, type ServiceExplanation } from "../core/explain.ts";
import { type BalancerHost, ipv4Of } from "../core/frontends.ts";

/** Each path needs a read of the kernel's routes. */
const pathsMax = 32;

export interface ExplainSources {
  readonly directory: Directory;
  readonly network: Pick<NetworkSource, "explain" | "report">;
  readonly from: string | undefined;
  readonly hostNames: readonly string[];
  readonly host: BalancerHost | undefined;
  readonly report: BalancerReport | undefined;
}

/** Rejects with AgentError. */
export async function explainDestination(text: string, sources: ExplainSources): Promise<ServiceExplanation> {
  const { directory, network, host, report } = sources;
  if (directory.revision === 0)
    throw new AgentApiError("this host has not read the services yet; see agent status", {
      code: "agent-api.busy",
    });
  const members = directory.members.services;
  const names = new Set([...directory.services.keys(), ...members.keys()]);
  const from = sources.from && asRequestError(() => resolveName(sources.from!, names));
  const destination =
    from && !names.has(from)
      ? `service ${JSON.stringify(from)} not found; see agent service list`
      : asRequestError(() =>
          findDestination(
            text,
            directory.services,
            sources.hostNames,
            projectOf(from ?? ""),
            (address) => directory.members.accessOf(address)?.service.name,
          ),
        );
  if (typeof destination === "string")
    throw new AgentApiError(destination, { code: "agent-api.invalid-request" });
  if (!host || !report) throw noSubnet(report?.problem ?? network.report().problem);
  const { address, replicas } = destination.service;
  const paths = new Map<string, Explanation | null>();
  for (const each of [{ addresses: [address] }, ...replicas.slice(0, pathsMax)].map(ipv4Of))
    if (each) paths.set(each, await network.explain(each));
  const nft = new Nft({ commands: new Commands() });
  const listing = report.problem ? null : await nft.listTable(serviceTable.family, serviceTable.name);
  const client = from ? { name: from, membership: members.get(from) } : undefined;
  return explainService(destination, {
    host,
    report,
    listing,
    paths,
    client,
    membership: members.get(destination.service.name),
  });
}

function asRequestError<Result>(resolve: () => Result): Result {
  try {
    return resolve();
  } catch (error) {
    throw error instanceof ServiceError
      ? new AgentApiError(error.message, { code: "agent-api.invalid-request" })
      : error;
  }
}
