/** `etcdctl move-leader`: only the leader can give its place away, so it is looked for among the endpoints first. */
import type { Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import { parseHex } from "../ids.ts";
import { show } from "../print/show.ts";
import { targetOf, withTarget } from "../servers.ts";

export const handleMoveLeader: Handler = async (call) => {
  const text = call.given.onlyWord("move-leader command needs 1 argument");
  const { value: targetID, problem } = parseHex(text, "ParseUint");
  if (problem) throw badArguments(problem);
  const target = await targetOf(call);
  for (const endpoint of target.endpoints) {
    const moved = await withTarget(call, { ...target, endpoints: [endpoint] }, async ({ kv, options }) => {
      const { header, leader } = await kv.status({}, options);
      if (header?.member_id !== leader) return null;
      return { leader, answer: await kv.call("MoveLeader", { targetID }, options) };
    });
    if (moved === null) continue;
    const sentence = `Leadership transferred from ${moved.leader.toString(16)} to ${targetID.toString(16)}`;
    await show(call, "leaderMoved", { ...moved.answer, text: sentence });
    return;
  }
  throw badArguments(`no leader endpoint given at [${target.endpoints.join(" ")}]`);
};
