/** `etcdctl role add | delete | get | list`. */
import type { Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import { show } from "../print/show.ts";
import { send } from "../servers.ts";
import { changed } from "./user.ts";

export const handleRoleAdd: Handler = async (call) => {
  const name = call.given.onlyWord("role add command requires role name as its argument");
  return changed(call, `Role ${name} created`, "RoleAdd", { name });
};

export const handleRoleDelete: Handler = async (call) => {
  const role = call.given.onlyWord("role delete command requires role name as its argument");
  return changed(call, `Role ${role} deleted`, "RoleDelete", { role });
};

export const handleRoleGet: Handler = async (call) => {
  const name = call.given.onlyWord("role get command requires role name as its argument");
  const answer = await send(call, "RoleGet", { role: name });
  await show(call, "role", { ...answer, name });
};

export const handleRoleList: Handler = async (call) => {
  if (call.given.words.length > 0) throw badArguments("role list command requires no arguments");
  await show(call, "roles", await send(call, "RoleList", {}));
};
