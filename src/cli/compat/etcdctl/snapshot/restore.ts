/** `etcdctl snapshot restore`: makes a data directory of ours. */
import { restoredText, restoreLikeEtcd } from "../../../snapshot/restore.ts";
import type { Handler } from "../command.ts";
import { restoreChoices, restoreFlags } from "./restore-flags.ts";

export const handleRestore: Handler = async ({ given, terminal }) => {
  const file = given.onlyWord("snapshot restore requires exactly one argument");
  const restored = await restoreLikeEtcd(file, restoreChoices(given, restoreFlags));
  // Where etcdctl has its log.
  terminal.complain(restoredText(restored));
};
