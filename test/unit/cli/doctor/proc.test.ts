import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "tap";
import { commandLineOf } from "../../../../src/cli/doctor/proc.ts";

test("a child between fork and exec does not look like a second copy of its parent", async (t) => {
  const script = "(echo $BASHPID; read line); exit";
  const parent = spawn("bash", ["-c", script]);
  t.teardown(() => void parent.stdin.end());
  const [child] = await once(parent.stdout, "data");
  t.strictSame(commandLineOf(parent.pid), ["bash", "-c", script]);
  t.strictSame(commandLineOf(Number(child)), []);
});
