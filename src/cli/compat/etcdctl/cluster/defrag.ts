/** `etcdctl defrag`. A server answers nobody else while it is busy with it, so one after the other. */
import type { Handler } from "../command.ts";
import { badArguments, Told } from "../exit.ts";
import { everyEndpoint, tryOne } from "./each.ts";

export const handleDefrag: Handler = async (call) => {
  const { given, terminal } = call;
  if (given.text("data-dir") !== "")
    throw badArguments(
      `--data-dir is not supported; to defragment a stopped member, run: etcdutl defrag --data-dir ${given.text("data-dir")}`,
    );
  let refused = false;
  for (const target of await everyEndpoint(call)) {
    const member = `etcd member[${target.endpoints[0]}]`;
    const answer = await tryOne(call, target, {
      what: `defragment ${member}`,
      work: ({ kv, options }) => kv.call("Defragment", {}, options),
    });
    if ("refusal" in answer) refused = true;
    else terminal.out(`Finished defragmenting ${member}\n`);
  }
  if (refused) throw new Told();
};
