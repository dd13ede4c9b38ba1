/** `etcdutl snapshot`. */

import { restoredText, restoreLikeEtcd } from "../../snapshot/restore.ts";
import { snapshotStatus, statusLine } from "../../snapshot/status.ts";
import type { Handler } from "../etcdctl/command.ts";
import { showLine } from "../etcdctl/print/line.ts";
import { etcdutlRestoreFlags, restoreChoices } from "../etcdctl/snapshot/restore-flags.ts";

export const handleStatus: Handler = async (call) => {
  const { version, ...summary } = snapshotStatus(
    call.given.onlyWord("snapshot status requires exactly one argument"),
  );
  const { json, fields, row } = statusLine(summary);
  showLine(call, {
    json: { ...json, version },
    fields: { ...fields, Version: version },
    row: { ...row, version },
  });
};

export const handleRestore: Handler = async (call) => {
  const file = call.given.onlyWord("snapshot restore requires exactly one argument");
  const restored = await restoreLikeEtcd(file, restoreChoices(call.given, etcdutlRestoreFlags));
  // Where etcdutl has its log.
  call.terminal.complain(restoredText(restored));
};
