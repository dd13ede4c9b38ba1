/** The `etcdctl user` commands. */

import { escaping } from "../../../../base/printable.ts";
import type { AdminRequest, AdminRpc } from "../../../../store/state/admin.ts";
import type { Call, Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import { Lines } from "../input.ts";
import { newPassword } from "../password.ts";
import { show } from "../print/show.ts";
import { send, withServers } from "../servers.ts";

/** Sends a change, and says it in a sentence. */
export async function changed<Name extends AdminRpc>(
  call: Call,
  text: string,
  name: Name,
  request: AdminRequest<Name>,
): Promise<void> {
  const { header } = await send(call, name, request, { patient: true });
  await show(call, "done", { header, text });
}

export const handleUserAdd: Handler = async (call) => {
  const { given } = call;
  const word = given.onlyWord("user add command requires user name as its argument");
  const noPassword = given.yes("no-password");
  const { name, password } = noPassword ? { name: word, password: "" } : await newUser(call, word);
  const request = { name, password, options: { no_password: noPassword }, hashedPassword: "" };
  return changed(call, `User ${name} created`, "UserAdd", request);
};

async function newUser(call: Call, word: string): Promise<{ name: string; password: string }> {
  const given = call.given.text("new-user-password");
  if (given !== "") return { name: word, password: given };
  const colon = word.indexOf(":");
  if (colon < 0) return { name: word, password: await passwordFor(call, word) };
  if (colon === 0) throw badArguments("empty user name is not allowed");
  return { name: word.slice(0, colon), password: word.slice(colon + 1) };
}

async function passwordFor({ given, terminal }: Call, name: string): Promise<string> {
  if (given.yes("interactive")) return newPassword(terminal, name);
  const lines = new Lines(terminal);
  return (await lines.next()) ?? lines.rest;
}

export const handleUserPassword: Handler = async (call) => {
  const name = call.given.onlyWord("user passwd command requires user name as its argument");
  const request = { name, password: await passwordFor(call, name), hashedPassword: "" };
  return changed(call, "Password updated", "UserChangePassword", request);
};

export const handleUserDelete: Handler = async (call) => {
  const name = call.given.onlyWord("user delete command requires user name as its argument");
  return changed(call, `User ${name} deleted`, "UserDelete", { name });
};

export const handleUserGrant: Handler = async (call) => {
  const [user, role, ...more] = call.given.words;
  if (user === undefined || role === undefined || more.length > 0)
    throw badArguments("user grant command requires user name and role name as its argument");
  return changed(call, `Role ${role} is granted to user ${user}`, "UserGrantRole", { user, role });
};

export const handleUserRevoke: Handler = async (call) => {
  const [name, role, ...more] = call.given.words;
  if (name === undefined || role === undefined || more.length > 0)
    throw badArguments("user revoke-role requires user name and role name as its argument");
  return changed(call, `Role ${role} is revoked from user ${name}`, "UserRevokeRole", { name, role });
};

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
  await show(call, "users", await send(call, "UserList", {}));
};
