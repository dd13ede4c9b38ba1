/** `etcdctl del`. */
import type { Handler } from "../command.ts";
import { show } from "../print/show.ts";
import { withServers } from "../servers.ts";
import { delRequest } from "./requests.ts";

export const handleDel: Handler = async (call) => {
  const request = delRequest(call.given);
  await show(call, "del", await withServers(call, ({ kv, options }) => kv.deleteRange(request, options)));
};
