/** `etcdctl snapshot status`. */
import { snapshotStatus } from "../../../snapshot/status.ts";
import type { Handler } from "../command.ts";
import { show } from "../print/show.ts";

export const handleStatus: Handler = async (call) => {
  const file = call.given.onlyWord("snapshot status requires exactly one argument");
  await show(call, "snapshotStatus", snapshotStatus(file));
};
