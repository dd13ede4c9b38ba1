/** The thread that attaches containers comes and goes with them; what it leaves behind would add up in an agent that runs for months. */
import { readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import { systemClock } from "../../../../../src/host/clock.ts";
import { NetworkThread } from "../../../../../src/network/host/netns/thread.ts";

/** A thread that does one job, and ends. */
async function useThread(): Promise<void> {
  const thread = new NetworkThread({ jobsPendingMax: 10, idleMs: 60_000 }, { clock: systemClock });
  const addressDirectory = join(tmpdir(), "argosy-no-such-network");
  await thread.run({ type: "collect", addressDirectory, valid: [] });
  await thread.close();
}

test("a thread that has ended leaves no descriptor open", async (t) => {
  await useThread();
  const before = readdirSync("/proc/self/fd").length;
  for (let round = 0; round < 3; round++) await useThread();
  t.equal(readdirSync("/proc/self/fd").length, before);
});
