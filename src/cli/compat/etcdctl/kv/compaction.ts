/** `etcdctl compaction`. */
import type { Handler } from "../command.ts";
import { CtlError, exitCode } from "../exit.ts";
import { parseProblem, safeNumber } from "../flags.ts";
import { withServers } from "../servers.ts";

export const handleCompaction: Handler = async (call) => {
  const { given, terminal } = call;
  const text = given.onlyWord("compaction command needs 1 argument");
  if (!/^[+-]?\d+$/.test(text)) throw new CtlError(exitCode.failed, parseProblem("ParseInt", text));
  const physical = given.yes("physical");
  await withServers(
    call,
    ({ kv, options }) => kv.compact({ revision: safeNumber(text), physical }, options),
    {
      patient: physical,
    },
  );
  terminal.out(`compacted revision ${Number(text)}\n`);
};
