/** Commands that ask every server by itself. */
import { KvError } from "../../../../store/state/errors.ts";
import type { Call, Handler } from "../command.ts";
import { badArguments, CtlError, exitCode, Told } from "../exit.ts";
import { show } from "../print/show.ts";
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

/** Does `work` with one server after the other. A failure is reported as `Failed to WHAT (why)`. `refusal` is the last reason, if any. */
async function withEachServer<Result>(
  call: Call,
  what: (endpoint: string) => string,
  work: (servers: Servers, endpoint: string) => Promise<Result>,
): Promise<{ results: Result[]; refusal: string | undefined }> {
  const results: Result[] = [];
  let refusal: string | undefined;
  for (const target of await everyEndpoint(call)) {
    const endpoint = target.endpoints[0]!;
    try {
      results.push(await withTarget(call, target, (servers) => work(servers, endpoint)));
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      refusal = refusalOf(error);
      sayWhy(error, call.terminal);
      call.terminal.complain(`Failed to ${what(endpoint)} (${refusal})`);
    }
  }
  return { results, refusal };
}

export const handleStatus: Handler = async (call) => {
  const { results, refusal } = await withEachServer(
    call,
    (endpoint) => `get the status of endpoint ${endpoint}`,
    async ({ kv, options }, endpoint) => ({ endpoint, status: await kv.status({}, options) }),
  );
  await show(call, "endpointStatus", results);
  if (refusal !== undefined) throw new Told();
};

export const handleHash: Handler = async (call) => {
  const revision = call.given.whole("rev");
  const { results, refusal } = await withEachServer(
    call,
    (endpoint) => `get the hash of endpoint ${endpoint}`,
    async ({ kv, options }, endpoint) => ({ endpoint, hash: await kv.call("HashKV", { revision }, options) }),
  );
  await show(call, "endpointHash", results);
  if (refusal !== undefined) throw new CtlError(exitCode.failed, refusal);
};

/** `etcdctl defrag`. A server answers nobody else while it is busy with it, so one after the other. */
export const handleDefrag: Handler = async (call) => {
  const { given, terminal } = call;
  if (given.text("data-dir") !== "")
    throw badArguments(
      `--data-dir is not supported; to defragment a stopped member, run: etcdutl defrag --data-dir ${given.text("data-dir")}`,
    );
  const { refusal } = await withEachServer(
    call,
    (endpoint) => `defragment etcd member[${endpoint}]`,
    async ({ kv, options }, endpoint) => {
      await kv.call("Defragment", {}, options);
      terminal.out(`Finished defragmenting etcd member[${endpoint}]\n`);
    },
  );
  if (refusal !== undefined) throw new Told();
};
