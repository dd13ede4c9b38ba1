/** `role`. */
import { escaping, printable } from "../../../../base/printable.ts";
import type { Call, Handler } from "../command.ts";
import { type Permissions, putRole, removeRole, roleNamed, rolesOf } from "./auth-api.ts";
import { AnswerError } from "./cluster-error.ts";
import { connect } from "./connect.ts";
import { plain } from "./exit.ts";
import { admin, nameOf, noWords } from "./plain-command.ts";

const roleName = (call: Call): string => nameOf(call, "role name");
const nothing: Permissions = { kv: { read: null, write: null } };

export const handleList: Handler = admin(async (call) => {
  noWords(call);
  for (const { role } of await rolesOf(await connect(call))) call.terminal.out(escaping`${role}\n`);
});

export const handleAdd: Handler = admin(async (call) => {
  const role = roleName(call);
  const cluster = await connect(call);
  const found = await roleNamed(cluster, role).catch((error: unknown) => {
    if (error instanceof AnswerError && error.detail.status === 404) return null;
    throw error;
  });
  if (found !== null) throw plain(`Role ${role} already exists`);
  await putRole(cluster, { role, permissions: nothing });
  call.terminal.out(`Role ${role} created\n`);
});

export const handleGet: Handler = admin(async (call) => {
  const { role, permissions } = await roleNamed(await connect(call), roleName(call));
  const lines = (patterns: readonly string[] | null): string =>
    (patterns ?? []).map((pattern) => escaping`\t${pattern}\n`).join("");
  const { read, write } = permissions.kv;
  call.terminal.out(`Role: ${printable(role)}\nKV Read:\n${lines(read)}KV Write:\n${lines(write)}`);
});

export const handleRemove: Handler = admin(async (call) => {
  const role = roleName(call);
  await removeRole(await connect(call), role);
  call.terminal.out(`Role ${role} removed\n`);
});

const changePermissions = (change: "grant" | "revoke"): Handler =>
  admin(async (call) => {
    const permissions = permissionsOf(call);
    const name = roleName(call);
    const cluster = await connect(call);
    const { role } = await roleNamed(cluster, name);
    await putRole(cluster, { role, permissions: nothing, [change]: permissions });
    call.terminal.out(`Role ${role} updated\n`);
  });

export const handleGrant: Handler = changePermissions("grant");
export const handleRevoke: Handler = changePermissions("revoke");

function permissionsOf({ given }: Call): Permissions {
  const path = given.text("path");
  if (path === "") throw plain("No path specified; please use `--path`");
  if (!path.startsWith("/")) throw plain(`Not canonical path; please use \`--path=/${path}\``);
  const kinds = ["read", "write", "readwrite"].filter((kind) => given.yes(kind));
  const [kind, ...more] = kinds;
  if (kind === undefined || more.length > 0)
    throw plain("Please specify exactly one of --read, --write or --readwrite");
  return { kv: { read: kind === "write" ? null : [path], write: kind === "read" ? null : [path] } };
}
