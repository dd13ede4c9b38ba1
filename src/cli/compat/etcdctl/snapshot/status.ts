/** `etcdctl snapshot status`. */
import { snapshotStatus } from "../../../snapshot/status.ts";
import type { Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import { show } from "../print/show.ts";

export const handleStatus: Handler = async (call) => {
  const [file, ...more] = call.given.words;
  if (file === undefined || more.length > 0)
    throw badArguments("snapshot status requires exactly one argument");
  await show(call, "snapshotStatus", snapshotStatus(file));
  return undefined;
};
