/** `etcdctl snapshot restore`: makes a data directory of ours. */
import { restoredText, restoreLikeEtcd } from "../../../snapshot/restore.ts";
import type { Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import { restoreChoices, restoreFlags } from "./restore-flags.ts";

export const handleRestore: Handler = async ({ given, terminal }) => {
  const [file, ...more] = given.words;
  if (file === undefined || more.length > 0)
    throw badArguments("snapshot restore requires exactly one argument");
  const restored = await restoreLikeEtcd(file, restoreChoices(given, restoreFlags));
  // Where etcdctl has its log.
  terminal.complain(restoredText(restored));
  return undefined;
};
