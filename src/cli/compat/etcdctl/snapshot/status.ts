/** `etcdctl snapshot status`. */
import { snapshotStatus, statusLine } from "../../../snapshot/status.ts";
import type { Handler } from "../command.ts";
import { showLine } from "../print/line.ts";

export const handleStatus: Handler = async (call) => {
  const file = call.given.onlyWord("snapshot status requires exactly one argument");
  showLine(call, statusLine(snapshotStatus(file)));
};
