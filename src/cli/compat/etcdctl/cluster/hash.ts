/** `etcdctl endpoint hashkv`. */
import type { Handler } from "../command.ts";
import { CtlError, exitCode } from "../exit.ts";
import type { EndpointHash } from "../print/answers.ts";
import { show } from "../print/show.ts";
import { everyEndpoint, tryOne } from "./each.ts";

export const handleHash: Handler = async (call) => {
  const revision = call.given.whole("rev");
  const all: EndpointHash[] = [];
  let refusal: string | undefined;
  for (const target of await everyEndpoint(call)) {
    const endpoint = target.endpoints[0]!;
    const what = `get the hash of endpoint ${endpoint}`;
    const hash = await tryOne(call, target, {
      what,
      work: ({ kv, options }) => kv.call("HashKV", { revision }, options),
    });
    if ("refusal" in hash) refusal = hash.refusal;
    else all.push({ endpoint, hash });
  }
  await show(call, "endpointHash", all);
  if (refusal !== undefined) throw new CtlError(exitCode.failed, refusal);
};
