/** `etcdctl member list`: what the asked server knows, also when there is no leader. */
import type { Handler } from "../command.ts";
import { show } from "../print/show.ts";
import { withServers } from "../servers.ts";

export const handleMemberList: Handler = async (call) => {
  await show(call, "members", await withServers(call, ({ kv, options }) => kv.memberList({}, options)));
};
