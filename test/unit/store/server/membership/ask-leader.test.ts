/** A membership change is sent only once, so it must wait until it can be sent. */
import { test } from "tap";
import { encodeResult } from "../../../../../src/store/server/forward/peer-calls.ts";
import { askLeader } from "../../../../../src/store/server/membership/ask-leader.ts";
import { KvError } from "../../../../../src/store/state/errors.ts";

/** Member 1, which follows member 2 but has no connection to it. */
function follower(barrier) {
  const state = { leader: 2n, connected: [3n], sentTo: [] };
  const modules = {
    self: 1n,
    timeoutMs: 60_000,
    leader: () => state.leader,
    isConnected: (member) => state.connected.includes(member),
    barrier: async () => barrier(state),
    async call(to) {
      state.sentTo.push(to);
      if (!state.connected.includes(to)) throw new Error("not connected");
      return encodeResult(new Uint8Array());
    },
  };
  return { state, remove: () => askLeader("MemberRemove", { ID: 4n }, {}, modules) };
}

test("waits for the connection to the leader", async (t) => {
  const { state, remove } = follower((state) => state.connected.push(2n));
  await remove();
  t.strictSame(state.sentTo, [2n]);
});

test("waits for the successor of a dead leader", async (t) => {
  const { state, remove } = follower((state) => Object.assign(state, { leader: 3n }));
  await remove();
  t.strictSame(state.sentTo, [3n]);
});

test("sends nothing if no leader can be reached", async (t) => {
  const { state, remove } = follower(() => Promise.reject(new KvError("kv.timeout")));
  await t.rejects(remove(), { code: "kv.timeout" });
  t.strictSame(state.sentTo, []);
});
