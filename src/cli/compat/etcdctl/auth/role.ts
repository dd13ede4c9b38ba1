/** `etcdctl role add | delete | get | list`. */
import type { Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import { show } from "../print/show.ts";
import { withServers } from "../servers.ts";
import { changed } from "./user.ts";

export const handleRoleAdd: Handler = async (call) => {
  const name = call.given.onlyWord("role add command requires role name as its argument");
  return changed(call, `Role ${name} created`, ({ kv, options }) => kv.call("RoleAdd", { name }, options));
};

export const handleRoleDelete: Handler = async (call) => {
  const role = call.given.onlyWord("role delete command requires role name as its argument");
  return changed(call, `Role ${role} deleted`, ({ kv, options }) => kv.call("RoleDelete", { role }, options));
};

export const handleRoleGet: Handler = async (call) => {
  const name = call.given.onlyWord("role get command requires role name as its argument");
  const answer = await withServers(call, ({ kv, options }) => kv.call("RoleGet", { role: name }, options));
  await show(call, "role", { ...answer, name });
};

export const handleRoleList: Handler = async (call) => {
  if (call.given.words.length > 0) throw badArguments("role list command requires no arguments");
  await show(call, "roles", await withServers(call, ({ kv, options }) => kv.call("RoleList", {}, options)));
};
