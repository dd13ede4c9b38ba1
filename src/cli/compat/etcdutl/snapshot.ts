/** `etcdutl snapshot`. */

import { sizeText } from "../../../base/size-text.ts";
import { restoredText, restoreLikeEtcd } from "../../snapshot/restore.ts";
import { snapshotStatus } from "../../snapshot/status.ts";
import type { Handler } from "../etcdctl/command.ts";
import { etcdutlRestoreFlags, restoreChoices } from "../etcdctl/snapshot/restore-flags.ts";
import { onlyWord, show } from "./show.ts";

export const handleStatus: Handler = async (call) => {
  const { hash, revision, totalKey, totalSize, version } = snapshotStatus(onlyWord(call, "snapshot status"));
  show(call, {
    json: { hash, revision, totalKey, totalSize, version },
    fields: { Hash: hash, Revision: revision, Keys: totalKey, Size: totalSize, Version: version },
    row: {
      hash: hash.toString(16),
      revision: String(revision),
      "total keys": String(totalKey),
      "total size": sizeText(totalSize),
      version,
    },
  });
};

export const handleRestore: Handler = async (call) => {
  const file = onlyWord(call, "snapshot restore");
  const restored = await restoreLikeEtcd(file, restoreChoices(call.given, etcdutlRestoreFlags));
  // Where etcdutl has its log.
  call.terminal.complain(restoredText(restored));
};
