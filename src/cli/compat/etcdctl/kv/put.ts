/** `etcdctl put`. */
import { buffer } from "node:stream/consumers";
import type { Handler } from "../command.ts";
import { show } from "../print/show.ts";
import { withServers } from "../servers.ts";
import { putRequest } from "./requests.ts";

export const handlePut: Handler = async (call) => {
  const request = await putRequest(call.given, () => buffer(call.terminal.chunks()));
  await show(call, "put", await withServers(call, ({ kv, options }) => kv.put(request, options)));
};
