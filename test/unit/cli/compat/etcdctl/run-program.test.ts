/** How a program that etcdctl runs for somebody ended, in the words that scripts know from etcd's. */
import { test } from "tap";
import { runProgram } from "../../../../../src/cli/compat/etcdctl/run-program.ts";

test("how a program ended", async (t) => {
  const table: ReadonlyArray<readonly [script: string, said: string | null]> = [
    ["exit 0", null],
    ["exit 7", "exit status 7"],
    ["kill -INT $$", "signal: interrupt"],
    ["kill -TERM $$", "signal: terminated"],
    ["kill -KILL $$", "signal: killed"],
  ];
  for (const [script, said] of table)
    t.equal(await runProgram(["sh", "-c", script], process.env), said, script);
  t.match(await runProgram(["no-such-program"], process.env), "executable file not found in $PATH");
});
