/** `etcdctl endpoint status`. */
import type { Handler } from "../command.ts";
import { Told } from "../exit.ts";
import type { EndpointStatus } from "../print/answers.ts";
import { show } from "../print/show.ts";
import { withEachServer } from "./each.ts";

export const handleStatus: Handler = async (call) => {
  const all: EndpointStatus[] = [];
  const refusal = await withEachServer(
    call,
    (endpoint) => `get the status of endpoint ${endpoint}`,
    async ({ kv, options }, endpoint) => {
      all.push({ endpoint, status: await kv.status({}, options) });
    },
  );
  await show(call, "endpointStatus", all);
  if (refusal !== undefined) throw new Told();
};
