/** `etcdctl lease keep-alive`: renews every third of the TTL, and says so each time. */
import { setTimeout as pause } from "node:timers/promises";
import { KvError } from "../../../../store/errors.ts";
import type { Handler } from "../command.ts";
import { CtlError, exitCode } from "../exit.ts";
import { leaseId, parseLeaseId } from "../ids.ts";
import { show } from "../print/show.ts";
import { refusalOf } from "../refusal.ts";
import { withServers } from "../servers.ts";

export const handleKeepAlive: Handler = async (call) => {
  const { given, terminal } = call;
  const text = given.onlyWord("lease keep-alive command needs lease ID as argument");
  const ID = parseLeaseId(text);
  const once = given.yes("once");
  await withServers(call, async ({ kv, options }) => {
    // A stalled reader must not stop the renewals, so it misses lines instead.
    let isPrinting = false;
    for (;;) {
      const answer = await kv.leaseKeepAlive({ ID }, options);
      if (answer.TTL <= 0) {
        // Only who asked once is told that as an error.
        if (once) throw new CtlError(exitCode.badConnection, refusalOf(new KvError("kv.lease-not-found")));
        terminal.out(`lease ${leaseId(ID)} expired or revoked.\n`);
        return;
      }
      if (!isPrinting) {
        await show(call, "leaseKeepAlive", answer);
        isPrinting = true;
        void terminal.flushed().then(() => {
          isPrinting = false;
        });
      }
      if (once) return;
      await pause((answer.TTL * 1000) / 3);
    }
  });
};
