/** Commands that ask every server by itself. */
import { KvError } from "../../../../store/errors.ts";
import type { Call } from "../command.ts";
import { refusalOf, sayWhy } from "../refusal.ts";
import { type Servers, type Target, targetOf, withTarget } from "../servers.ts";

/** One target for each endpoint, or for each client URL of the members with --cluster. */
export async function everyEndpoint(call: Call): Promise<Target[]> {
  const target = await targetOf(call);
  const endpoints = call.given.yes("cluster") ? await clientUrls(call, target) : target.endpoints;
  return endpoints.map((endpoint) => ({ ...target, endpoints: [endpoint] }));
}

function clientUrls(call: Call, target: Target): Promise<string[]> {
  return withTarget(call, target, async ({ kv, options }) => {
    const { members } = await kv.memberList({}, options);
    return members.flatMap((member) => member.clientURLs);
  });
}

/** Does `work` with one server after the other. A failure is reported as `Failed to WHAT (why)`. Returns the last reason, if any. */
export async function withEachServer(
  call: Call,
  what: (endpoint: string) => string,
  work: (servers: Servers, endpoint: string) => Promise<void>,
): Promise<string | undefined> {
  let refusal: string | undefined;
  for (const target of await everyEndpoint(call)) {
    const endpoint = target.endpoints[0]!;
    try {
      await withTarget(call, target, (servers) => work(servers, endpoint));
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      refusal = refusalOf(error);
      sayWhy(error, call.terminal);
      call.terminal.complain(`Failed to ${what(endpoint)} (${refusal})`);
    }
  }
  return refusal;
}
