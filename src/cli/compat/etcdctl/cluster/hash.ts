/** `etcdctl endpoint hashkv`. */
import type { Handler } from "../command.ts";
import { CtlError, exitCode } from "../exit.ts";
import type { EndpointHash } from "../print/answers.ts";
import { show } from "../print/show.ts";
import { withEachServer } from "./each.ts";

export const handleHash: Handler = async (call) => {
  const revision = call.given.whole("rev");
  const all: EndpointHash[] = [];
  const refusal = await withEachServer(
    call,
    (endpoint) => `get the hash of endpoint ${endpoint}`,
    async ({ kv, options }, endpoint) => {
      all.push({ endpoint, hash: await kv.call("HashKV", { revision }, options) });
    },
  );
  await show(call, "endpointHash", all);
  if (refusal !== undefined) throw new CtlError(exitCode.failed, refusal);
};
