/** `etcdctl defrag`. A server answers nobody else while it is busy with it, so one after the other. */
import type { Handler } from "../command.ts";
import { badArguments, Told } from "../exit.ts";
import { withEachServer } from "./each.ts";

export const handleDefrag: Handler = async (call) => {
  const { given, terminal } = call;
  if (given.text("data-dir") !== "")
    throw badArguments(
      `--data-dir is not supported; to defragment a stopped member, run: etcdutl defrag --data-dir ${given.text("data-dir")}`,
    );
  const refusal = await withEachServer(
    call,
    (endpoint) => `defragment etcd member[${endpoint}]`,
    async ({ kv, options }, endpoint) => {
      await kv.call("Defragment", {}, options);
      terminal.out(`Finished defragmenting etcd member[${endpoint}]\n`);
    },
  );
  if (refusal !== undefined) throw new Told();
};
