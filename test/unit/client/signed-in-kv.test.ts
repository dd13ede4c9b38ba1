/** A user's token comes with the first call, and anew when the servers have forgotten it; a store without users needs none. */
import { test } from "tap";
import { SignedInKv } from "../../../src/client/signed-in-kv.ts";
import { type CallOptions, KvError } from "../../../src/store/kv.ts";

/** A server that knows one token at a time. */
function server() {
  const state = { known: "none", signedIn: 0, answered: 0, hasUsers: true };
  const kv = {
    async call(_name: string, { password }: { password: string }) {
      if (!state.hasUsers) throw new KvError("auth.not-enabled");
      if (password !== "secret") throw new KvError("auth.failed");
      state.known = `token ${++state.signedIn}`;
      return { token: state.known };
    },
    async range(_request: object, { caller }: CallOptions) {
      if (state.hasUsers && caller?.token !== state.known) throw new KvError("auth.invalid-token");
      state.answered++;
      return { kvs: [] };
    },
    openWatch: (_sink: object, { caller }: CallOptions) => ({ token: () => caller?.token }),
  };
  const as = (password: string) => new SignedInKv({ name: "flannel", password }, kv as never);
  return { state, as };
}

test("signing in", async (t) => {
  const { state, as } = server();
  const kv = as("secret");
  await Promise.all([kv.range({}), kv.range({})]);
  t.match(state, { signedIn: 1, answered: 2 }, "once for all");
  const watch = kv.openWatch({} as never) as unknown as { token(): string };
  t.equal(watch.token(), "token 1");
  state.known = "forgotten";
  await kv.range({});
  t.match(state, { signedIn: 2, answered: 3 }, "again when the token is gone");
  t.equal(watch.token(), "token 2", "a watch that connects again shows the new one");

  await t.rejects(as("wrong").range({}), { code: "auth.failed" });
  state.hasUsers = false;
  await as("wrong").range({});
  t.equal(state.answered, 4, "auth is off");
});
