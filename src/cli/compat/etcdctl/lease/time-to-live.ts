/** `etcdctl lease timetolive`. */
import type { Handler } from "../command.ts";
import { parseLeaseId } from "../ids.ts";
import { show } from "../print/show.ts";
import { withServers } from "../servers.ts";

export const handleTimeToLive: Handler = async (call) => {
  const { given } = call;
  const text = given.onlyWord("lease timetolive command needs lease ID as argument");
  const request = { ID: parseLeaseId(text), keys: given.yes("keys") };
  const answer = await withServers(call, ({ kv, options }) => kv.leaseTimeToLive(request, options));
  await show(call, "leaseTimeToLive", { ...answer, keysAsked: request.keys });
};
