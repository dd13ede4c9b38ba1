/** Who one is for longer than a token lives. */
import { test } from "tap";
import { identify } from "../../../../../src/cli/compat/etcdctl/identity.ts";
import { KvError } from "../../../../../src/store/errors.ts";
import { until } from "../../../../support/until.ts";

test("the token is always a new one", async (t) => {
  let logins = 0;
  const login = async (): Promise<string> => {
    logins++;
    if (logins === 2) throw new KvError("kv.unavailable");
    return `token ${logins}`;
  };
  const { options, end } = await identify("ann", login, 5);
  t.match(options, { caller: { user: "ann", token: "token 1" } });
  const inUse = { ...options };
  const number = () => Number(inUse.caller?.token?.slice("token ".length));
  await until("it was replaced, after a server had been away", () => number() > 2);
  end();
});

test("while auth is off one is nobody", async (t) => {
  const { options, end } = await identify("ann", async () => null);
  t.same(options, {});
  end();
  await t.rejects(
    identify("ann", async () => {
      throw new KvError("auth.failed");
    }),
    { code: "auth.failed" },
  );
});
