/** `etcdctl lease list`. */
import type { Handler } from "../command.ts";
import { show } from "../print/show.ts";
import { withServers } from "../servers.ts";

export const handleList: Handler = async (call) => {
  await show(call, "leases", await withServers(call, ({ kv, options }) => kv.leaseLeases({}, options)));
};
