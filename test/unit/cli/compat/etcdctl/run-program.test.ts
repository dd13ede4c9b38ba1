/** How a program that etcdctl runs for somebody ended, in the words that scripts know from etcd's. */
import { test } from "tap";
import { type ProgramFailure, runProgram } from "../../../../../src/cli/compat/etcdctl/run-program.ts";

test("how a program ended", async (t) => {
  const table: ReadonlyArray<readonly [script: string, failure: ProgramFailure | null]> = [
    ["exit 0", null],
    ["exit 7", { message: "exit status 7", exit: 7 }],
    ["kill -INT $$", { message: "signal: interrupt", exit: 255 }],
    ["kill -TERM $$", { message: "signal: terminated", exit: 255 }],
    ["kill -KILL $$", { message: "signal: killed", exit: 255 }],
  ];
  for (const [script, failure] of table)
    t.strictSame(await runProgram(["sh", "-c", script], process.env), failure, script);
  t.match(await runProgram(["no-such-program"], process.env), {
    message: "executable file not found in $PATH",
    exit: 1,
  });
});
