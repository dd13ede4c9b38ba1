import { test } from "tap";
import { MemberId } from "../../../../../src/base/ids.ts";
import { promised } from "../../../../../src/base/reply.ts";
import { PendingProposals } from "../../../../../src/store/server/replication/pending.ts";
import { KvError } from "../../../../../src/store/state/errors.ts";
import { HandClock } from "../../../../support/hand-clock.ts";

function submitTo(pending: PendingProposals, signal?: AbortSignal) {
  const id = pending.nextId();
  const data = Buffer.from(id.toString(16).padStart(16, "0"), "hex");
  return promised((reply) => pending.submit(id, data, reply, signal));
}

/** Copies the proposal into a batch, as the shell does. */
function idIn(data) {
  const batch = Buffer.alloc(3 + data.length + 3);
  data.copy(batch, 3);
  return batch.readBigUInt64BE(3);
}

function pendingOf(max = 10) {
  const clock = new HandClock();
  const proposed: bigint[] = [];
  const pending = new PendingProposals(
    { memberId: MemberId(0xabcdn), proposalsPendingMax: max, timeoutMs: 7000 },
    {
      clock,
      propose: (data) => proposed.push(idIn(data)),
      timeoutError: () => new KvError("kv.timeout"),
    },
  );
  const submit = (signal?: AbortSignal): Promise<{ n: number }> => submitTo(pending, signal);
  return { clock, proposed, pending, submit };
}

test("a proposal is answered by its entry, once", async (t) => {
  const { proposed, pending, submit, clock } = pendingOf();
  const answer = submit();
  pending.settle(proposed[0]! + 1n, { response: { n: 9 } });
  pending.settle(proposed[0]!, { response: { n: 1 } });
  pending.settle(proposed[0]!, { error: new KvError("kv.timeout") });
  t.same(await answer, { n: 1 });
  t.equal(pending.size, 0);
  await clock.advance(10_000);
  t.equal(pending.failed, 0);
});

test("request ids carry the member, and grow", async (t) => {
  const { proposed, submit, pending } = pendingOf();
  const answers = [submit(), submit()];
  t.equal(proposed[0]! >> 48n, 0xabcdn);
  t.equal(proposed[1]!, proposed[0]! + 1n);
  pending.close();
  for (const answer of answers) await t.rejects(answer, { code: "kv.stopped" });
});

test("the deadline, a cancellation and a full house", async (t) => {
  const { clock, submit, proposed } = pendingOf(2);
  const late = submit();
  const abort = new AbortController();
  const canceled = submit(abort.signal);
  await t.rejects(submit(), { code: "kv.too-many-requests" });
  t.equal(proposed.length, 2, "what is refused is not proposed");
  abort.abort();
  await t.rejects(canceled, { code: "kv.canceled" });
  const expired = t.rejects(late, { code: "kv.timeout" });
  await clock.advance(7000);
  await expired;
});

test("what found no leader is proposed again, unless nobody waits for it any more", async (t) => {
  const { proposed, pending, submit, clock } = pendingOf();
  const abort = new AbortController();
  const kept = submit();
  const gone = submit(abort.signal);
  for (const requestId of [...proposed]) pending.hold(requestId);
  abort.abort();
  await t.rejects(gone, { code: "kv.canceled" });
  pending.retryHeld();
  t.same(proposed.slice(2), [proposed[0]]);
  pending.retryHeld();
  t.equal(proposed.length, 3, "once");
  pending.settle(proposed[0]!, { response: { n: 1 } });
  t.same(await kept, { n: 1 });
  t.equal(clock.pending, 1, "the timer looks at what is left when it fires");
});

test("a proposal is repeated only when its last attempt can no longer commit", async (t) => {
  const attempts: { id: bigint; term: number | null }[] = [];
  const pending = new PendingProposals(
    { memberId: MemberId(1n), proposalsPendingMax: 10, timeoutMs: 7000 },
    {
      clock: new HandClock(),
      propose: (data) => attempts[attempts.push({ id: idIn(data), term: null }) - 1],
      timeoutError: () => new KvError("kv.timeout"),
    },
  );
  const submit = (term: number | null): bigint => {
    submitTo(pending).catch(() => {});
    attempts.at(-1).term = term;
    return attempts.at(-1).id;
  };
  const repeatedBy = (event: () => void): bigint[] => {
    const before = attempts.length;
    event();
    return attempts.slice(before).map(({ id }) => id);
  };
  const [inSnapshot, lost, applied, held, current] = [2, 3, 3, 3, 4].map(submit);
  submit(null);
  pending.forgetAttemptsUpTo(2);
  pending.settle(applied, {});
  pending.hold(held);
  t.strictSame(
    repeatedBy(() => pending.retryBefore(4)),
    [lost],
    `not ${inSnapshot}, which a snapshot may hold`,
  );
  t.strictSame(
    repeatedBy(() => pending.retryBefore(5)),
    [current],
    "nor one that raft has not taken yet",
  );
  t.strictSame(
    repeatedBy(() => pending.retryHeld()),
    [held],
  );
  t.strictSame(
    repeatedBy(() => pending.retryHeld()),
    [],
  );
  pending.close();
});
