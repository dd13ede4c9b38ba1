/** The `etcdctl lease` commands. */
import { KvError } from "../../../../store/state/errors.ts";
import type { Call, Handler } from "../command.ts";
import { badArguments, CtlError, exitCode } from "../exit.ts";
import { parseProblem, safeNumber } from "../flags.ts";
import { leaseId, parseId } from "../ids.ts";
import { show } from "../print/show.ts";
import { asBadConnection, refusalOf } from "../refusal.ts";
import { type Servers, withServers } from "../servers.ts";
import { renewals } from "./renewals.ts";

export const handleGrant: Handler = async (call) => {
  const ttl = call.given.onlyWord("lease grant command needs TTL argument");
  if (!/^[+-]?\d+$/.test(ttl)) throw badArguments(`bad TTL (${parseProblem("ParseInt", ttl)})`);
  const granted = await withServers(call, ({ kv, options }) =>
    sayingWhat("grant lease", kv.leaseGrant({ TTL: safeNumber(ttl) }, options)),
  );
  await show(call, "leaseGrant", granted);
};

export const handleRevoke: Handler = async (call) => {
  const text = call.given.onlyWord("lease revoke command needs 1 argument");
  const ID = parseId(text, "lease");
  const answer = await withServers(call, ({ kv, options }) =>
    sayingWhat("revoke lease", kv.leaseRevoke({ ID }, options)),
  );
  await show(call, "done", { ...answer, text: `lease ${leaseId(ID)} revoked` });
};

export const handleTimeToLive: Handler = async (call) => {
  const { given } = call;
  const text = given.onlyWord("lease timetolive command needs lease ID as argument");
  const request = { ID: parseId(text, "lease"), keys: given.yes("keys") };
  const answer = await withLeases(call, ({ kv, options }) => kv.leaseTimeToLive(request, options));
  await show(call, "leaseTimeToLive", { ...answer, keysAsked: request.keys });
};

export const handleList: Handler = async (call) => {
  await show(call, "leases", await withLeases(call, ({ kv, options }) => kv.leaseLeases({}, options)));
};

/** `etcdctl lease keep-alive`: renews every third of the TTL, and says so each time. */
export const handleKeepAlive: Handler = async (call) => {
  const { given, terminal } = call;
  const text = given.onlyWord("lease keep-alive command needs lease ID as argument");
  const ID = parseId(text, "lease");
  if (given.yes("once")) {
    const answer = await withLeases(call, ({ kv, options }) => kv.leaseKeepAlive({ ID }, options));
    if (answer.TTL <= 0) throw asBadConnection(new KvError("kv.lease-not-found"), terminal);
    return show(call, "leaseKeepAlive", answer);
  }
  await withServers(call, async ({ kv, options }) => {
    const first = await kv.leaseKeepAlive({ ID }, options);
    if (first.TTL <= 0) return;
    await show(call, "leaseKeepAlive", first);
    // A stalled reader must not stop the renewals, so it misses lines instead.
    let isPrinting = false;
    for await (const answer of renewals(kv, first)) {
      if (isPrinting) continue;
      await show(call, "leaseKeepAlive", answer);
      isPrinting = true;
      void terminal.flushed().then(() => {
        isPrinting = false;
      });
    }
  });
  if (given.text("write-out") === "simple") terminal.out(`lease ${leaseId(ID)} expired or revoked.\n`);
};

function withLeases<Answer>(call: Call, work: (servers: Servers) => Promise<Answer>): Promise<Answer> {
  return withServers(call, work).catch((error: unknown) => {
    throw asBadConnection(error, call.terminal);
  });
}

/** The lease commands say what failed, and why in brackets. */
async function sayingWhat<Answer>(what: string, work: Promise<Answer>): Promise<Answer> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    throw new CtlError(exitCode.failed, `failed to ${what} (${refusalOf(error)})`, { cause: error });
  }
}
