/** `etcdctl user get | list`. */
import { escaping } from "../../../../base/printable.ts";
import type { Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import { show } from "../print/show.ts";
import { withServers } from "../servers.ts";

export const handleUserGet: Handler = async (call) => {
  const name = call.given.onlyWord("user get command requires user name as its argument");
  const detail = call.given.yes("detail");
  const found = await withServers(call, async ({ kv, options }) => {
    const user = await kv.call("UserGet", { name }, options);
    const roles = [];
    for (const role of detail ? user.roles : [])
      roles.push({ ...(await kv.call("RoleGet", { role }, options)), name: role });
    return { user, roles };
  });
  if (!detail) {
    await show(call, "user", { ...found.user, name });
    return;
  }
  // The name is told in this form whatever the form of the roles.
  call.terminal.out(escaping`User: ${name}\n`);
  for (const role of found.roles) {
    call.terminal.out("\n");
    await show(call, "role", role);
  }
};

export const handleUserList: Handler = async (call) => {
  if (call.given.words.length > 0) throw badArguments("user list command requires no arguments");
  await show(call, "users", await withServers(call, ({ kv, options }) => kv.call("UserList", {}, options)));
};
