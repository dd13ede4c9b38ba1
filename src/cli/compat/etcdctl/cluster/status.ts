/** `etcdctl endpoint status`. */
import type { Handler } from "../command.ts";
import { Told } from "../exit.ts";
import type { EndpointStatus } from "../print/answers.ts";
import { show } from "../print/show.ts";
import { everyEndpoint, tryOne } from "./each.ts";

export const handleStatus: Handler = async (call) => {
  const all: EndpointStatus[] = [];
  let refused = false;
  for (const target of await everyEndpoint(call)) {
    const endpoint = target.endpoints[0]!;
    const what = `get the status of endpoint ${endpoint}`;
    const status = await tryOne(call, target, { what, work: ({ kv, options }) => kv.status({}, options) });
    if ("refusal" in status) refused = true;
    else all.push({ endpoint, status });
  }
  await show(call, "endpointStatus", all);
  if (refused) throw new Told();
};
