/** `user`. */
import { escaping } from "../../../../base/printable.ts";
import type { Call, Handler } from "../command.ts";
import { askPassword } from "../servers.ts";
import { putUser, removeUser, userNamed, usersOf } from "./auth-api.ts";
import { connect } from "./connect.ts";
import { plain } from "./exit.ts";
import { admin, nameOf, noWords } from "./plain-command.ts";

const username = (call: Call): string => nameOf(call, "username");

export const handleList: Handler = admin(async (call) => {
  noWords(call);
  for (const { user } of await usersOf(await connect(call))) call.terminal.out(escaping`${user}\n`);
});

/** `name:password`, or a name whose password is asked for. */
export const handleAdd: Handler = admin(async (call) => {
  const word = username(call);
  const colon = word.indexOf(":");
  const user = colon < 0 ? word : word.slice(0, colon);
  if (user === "") throw plain("Please provide a username");
  const password = colon < 0 ? await askPassword(call.terminal, "New password: ") : word.slice(colon + 1);
  await putUser(await connect(call), { user, ...(password === "" ? {} : { password }), roles: null });
  call.terminal.out(`User ${user} created\n`);
});

export const handleGet: Handler = admin(async (call) => {
  const { user, roles } = await userNamed(await connect(call), username(call));
  const names = (roles ?? []).map(({ role }) => role);
  // A blank for each role before the first, as etcd's has it.
  call.terminal.out(escaping`User: ${user}\nRoles: ${" ".repeat(names.length)}${names.join(" ")}\n`);
});

export const handleRemove: Handler = admin(async (call) => {
  const user = username(call);
  await removeUser(await connect(call), user);
  call.terminal.out(`User ${user} removed\n`);
});

export const handlePasswd: Handler = admin(async (call) => {
  const user = username(call);
  // Before anything that has a time limit: a person types.
  const password = await askPassword(call.terminal, "New password: ");
  await putUser(await connect(call), { user, ...(password === "" ? {} : { password }), roles: null });
  call.terminal.out("Password updated\n");
});

const changeRoles = (change: "grant" | "revoke"): Handler =>
  admin(async (call) => {
    const roles = call.given.text("roles");
    if (roles === "") throw plain("No roles specified; please use `--roles`");
    const user = username(call);
    await putUser(await connect(call), { user, roles: null, [change]: roles.split(",") });
    call.terminal.out(`User ${user} updated\n`);
  });

export const handleGrant: Handler = changeRoles("grant");
export const handleRevoke: Handler = changeRoles("revoke");
