import { test } from "tap";
import { Logins } from "../../../../src/cli/ui/logins.ts";

test("a code expires after 15 minutes, and its session does not", async (t) => {
  let now = 0;
  const logins = new Logins(() => now);
  const [early, late] = [logins.newCode(), logins.newCode()];
  now = 15 * 60_000 - 1;
  const session = logins.redeem(early);
  now++;
  t.equal(logins.redeem(late), null);
  t.ok(logins.isSession(session));
  t.notOk(logins.isSession(""));
});

test("only the newest 64 codes are kept", async (t) => {
  const logins = new Logins(() => 0);
  const codes = Array.from({ length: 65 }, () => logins.newCode());
  t.same(
    codes.slice(0, 2).map((code) => logins.redeem(code) !== null),
    [false, true],
  );
});
