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

export interface Refused {
  readonly refusal: string;
}

/** Does `work` with one server. What it is refused for is said as `Failed to WHAT (why)`, and given. */
export async function tryOne<Result>(
  call: Call,
  target: Target,
  { what, work }: { what: string; work: (servers: Servers) => Promise<Result> },
): Promise<Result | Refused> {
  try {
    return await withTarget(call, target, work);
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    const refusal = refusalOf(error);
    sayWhy(error, call.terminal);
    call.terminal.complain(`Failed to ${what} (${refusal})`);
    return { refusal };
  }
}
