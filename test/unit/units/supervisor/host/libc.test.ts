/** What the supervisor hears of processes. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "tap";
import { openLibc } from "../../../../../src/units/supervisor/host/libc.ts";

test("a process has ended, though its own parent never takes its status", async (t) => {
  const libc = await openLibc();
  const parent = spawn("/bin/sh", ["-c", "sleep 0.2 & echo $!; exec sleep 100"]);
  t.teardown(() => parent.kill());
  const [line] = await once(parent.stdout, "data");
  await new Promise<void>((resolve) => libc.onEnd(Number(String(line)), resolve));
});
