/** The `etcdctl lease` commands. */
import { setTimeout as pause } from "node:timers/promises";
import { KvError } from "../../../../store/errors.ts";
import type { Handler } from "../command.ts";
import { badArguments, CtlError, exitCode } from "../exit.ts";
import { parseProblem, safeNumber } from "../flags.ts";
import { leaseId, parseId } from "../ids.ts";
import { show } from "../print/show.ts";
import { refusalOf } from "../refusal.ts";
import { withServers } from "../servers.ts";

export const handleGrant: Handler = async (call) => {
  const ttl = call.given.onlyWord("lease grant command needs TTL argument");
  if (!/^[+-]?\d+$/.test(ttl)) throw badArguments(`bad TTL (${parseProblem("ParseInt", ttl)})`);
  const granted = await withServers(
    call,
    ({ kv, options }) => sayingWhat("grant lease", kv.leaseGrant({ TTL: safeNumber(ttl) }, options)),
    { patient: true },
  );
  await show(call, "leaseGrant", granted);
};

export const handleRevoke: Handler = async (call) => {
  const text = call.given.onlyWord("lease revoke command needs 1 argument");
  const ID = parseId(text, "lease");
  const answer = await withServers(
    call,
    ({ kv, options }) => sayingWhat("revoke lease", kv.leaseRevoke({ ID }, options)),
    { patient: true },
  );
  await show(call, "done", { ...answer, text: `lease ${leaseId(ID)} revoked` });
};

export const handleTimeToLive: Handler = async (call) => {
  const { given } = call;
  const text = given.onlyWord("lease timetolive command needs lease ID as argument");
  const request = { ID: parseId(text, "lease"), keys: given.yes("keys") };
  const answer = await withServers(call, ({ kv, options }) => kv.leaseTimeToLive(request, options));
  await show(call, "leaseTimeToLive", { ...answer, keysAsked: request.keys });
};

export const handleList: Handler = async (call) => {
  await show(call, "leases", await withServers(call, ({ kv, options }) => kv.leaseLeases({}, options)));
};

/** `etcdctl lease keep-alive`: renews every third of the TTL, and says so each time. */
export const handleKeepAlive: Handler = async (call) => {
  const { given, terminal } = call;
  const text = given.onlyWord("lease keep-alive command needs lease ID as argument");
  const ID = parseId(text, "lease");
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

/** The lease commands say what failed, and why in brackets. */
async function sayingWhat<Answer>(what: string, work: Promise<Answer>): Promise<Answer> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    throw new CtlError(exitCode.failed, `failed to ${what} (${refusalOf(error)})`, { cause: error });
  }
}
