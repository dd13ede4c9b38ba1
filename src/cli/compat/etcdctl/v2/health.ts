/** `cluster-health`: asks each member whether it could write. */

import { setTimeout as pause } from "node:timers/promises";
import { escaping } from "../../../../base/printable.ts";
import type { Call, Handler } from "../command.ts";
import { Told } from "../exit.ts";
import { untilInterrupted } from "./changes.ts";
import type { V2Cluster } from "./cluster.ts";
import { failed } from "./cluster-error.ts";
import { connect } from "./connect.ts";
import { v2Exit } from "./exit.ts";
import { membersOf, type V2Member } from "./members.ts";

const everySeconds = 10;

export const handleClusterHealth: Handler = async (call) => {
  const cluster = await connect(call, { sync: false });
  if (call.given.yes("forever")) return untilInterrupted(checkForEver(call, cluster));
  if (!(await check(call, cluster))) throw new Told(v2Exit.unhealthy);
};

async function checkForEver(call: Call, cluster: V2Cluster): Promise<never> {
  for (;;) {
    await check(call, cluster);
    call.terminal.out(`\nnext check after ${everySeconds} second...\n\n`);
    await pause(everySeconds * 1000);
    cluster.renewDeadline();
  }
}

/** True if all members are healthy. */
async function check(call: Call, cluster: V2Cluster): Promise<boolean> {
  const members = await membersOf(cluster).catch((error: unknown) => {
    call.terminal.out("cluster may be unhealthy: failed to list members\n");
    throw failed(v2Exit.refused, error);
  });
  let healthy = 0;
  for (const member of members) if (await isHealthy(call, cluster, member)) healthy++;
  const verdict = healthy === members.length ? "healthy" : healthy > 0 ? "degraded" : "unavailable";
  call.terminal.out(`cluster is ${verdict}\n`);
  return healthy === members.length;
}

/** The first of its URLs that answers decides. */
async function isHealthy(
  { terminal }: Call,
  cluster: V2Cluster,
  { id, clientURLs }: V2Member,
): Promise<boolean> {
  if (clientURLs.length === 0) {
    terminal.out(`member ${id} is unreachable: no available published client urls\n`);
    return false;
  }
  for (const url of clientURLs) {
    const answer = await healthAt(cluster, url);
    if ("problem" in answer) {
      terminal.out(escaping`failed to check the health of member ${id} on ${url}: ${answer.problem}\n`);
      continue;
    }
    const state = answer.healthy ? "healthy" : "unhealthy";
    terminal.out(escaping`member ${id} is ${state}: got ${state} result from ${url}\n`);
    return answer.healthy;
  }
  terminal.out(escaping`member ${id} is unreachable: [${clientURLs.join(" ")}] are all unreachable\n`);
  return false;
}

async function healthAt(
  cluster: V2Cluster,
  url: string,
): Promise<{ readonly healthy: boolean } | { readonly problem: string }> {
  const answer = await cluster.ask(url, { method: "GET", path: "/health" });
  if ("problem" in answer) return { problem: `Get "${url}/health": ${answer.problem}` };
  return { healthy: /"health":\s*"?true/.test(answer.text) };
}
