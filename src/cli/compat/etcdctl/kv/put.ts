/** `etcdctl put`. */
import type { Handler } from "../command.ts";
import { wholeInput } from "../input.ts";
import { show } from "../print/show.ts";
import { withServers } from "../servers.ts";
import { putRequest } from "./requests.ts";

export const handlePut: Handler = async (call) => {
  const request = await putRequest(call.given, () => wholeInput(call.terminal));
  await show(call, "put", await withServers(call, ({ kv, options }) => kv.put(request, options)));
};
