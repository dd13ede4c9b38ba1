/** Who a caller of the v2 API is. */
import { test } from "tap";
import { V2Callers } from "../../../../../src/store/server/auth/v2-callers.ts";
import type { User } from "../../../../../src/store/state/wire/admin-messages.ts";

const users = new Map(
  ["ann", "guest"].map((name) => [name, { name, roles: [], options: { no_password: name === "guest" } }]),
);
const table = {
  enabled: true,
  revision: 5,
  user: (name: string) => users.get(name) as User | undefined,
};
const callers = new V2Callers({ table, authenticator: { checkPassword: async () => {} } });

test("a certificate names a user, or nobody, who is the guest", async (t) => {
  for (const [certificateUser, user] of [
    ["ann", "ann"],
    ["some.host", "guest"],
    [null, "guest"],
  ] as const)
    t.match(await callers.identify({ authorization: undefined, certificateUser }), { user });
});
