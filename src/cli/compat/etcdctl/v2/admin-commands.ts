/** `member`, `user`, `role` and `auth`: the commands below them. */
import { type Action, type Group, text, yes } from "../command.ts";

export const member: Group = {
  name: "member",
  summary: "Manage cluster membership",
  examples: [["member list", "List the members"]],
  commands: [
    {
      name: "list",
      summary: "List the members and show the leader",
      examples: [["member list", "List the members"]],
      load: async () => (await import("./member.ts")).handleList,
    },
    {
      name: "add",
      takes: "NAME PEER-URL",
      summary: "Add a member, and print the environment variables to start it with",
      examples: [["member add m4 http://10.0.0.4:2380", "Add m4; do this before starting it"]],
      load: async () => (await import("./member.ts")).handleAdd,
    },
    {
      name: "remove",
      takes: "ID",
      summary: "Permanently remove a member",
      examples: [["member remove 8e9e05c52164694d", "Remove a member by its hexadecimal ID"]],
      load: async () => (await import("./member.ts")).handleRemove,
    },
    {
      name: "update",
      takes: "ID PEER-URLS",
      summary: "Change a member's peer URLs",
      examples: [["member update 8e9e05c52164694d http://10.0.0.5:2380", "Set a new peer URL"]],
      load: async () => (await import("./member.ts")).handleUpdate,
    },
  ],
};

/** A command that needs no example. */
const action = (line: string, summary: string, load: Action["load"], flags: Action["flags"] = []): Action => {
  const [name, ...takes] = line.split(" ");
  return { name: name!, takes: takes.join(" "), summary, flags, examples: [], load };
};

const roles = text("roles", "Comma-separated role names");

export const user: Group = {
  name: "user",
  summary: "Manage users and their roles",
  examples: [["user grant ann --roles writers", "Grant the role writers to ann"]],
  commands: [
    action("list", "List all users", async () => (await import("./user.ts")).handleList),
    action(
      "add USER",
      "Add a user, as NAME or NAME:PASSWORD",
      async () => (await import("./user.ts")).handleAdd,
    ),
    action("get USER", "Show a user's roles", async () => (await import("./user.ts")).handleGet),
    action("remove USER", "Remove a user", async () => (await import("./user.ts")).handleRemove),
    action("passwd USER", "Change a user's password", async () => (await import("./user.ts")).handlePasswd),
    action("grant USER", "Grant roles to a user", async () => (await import("./user.ts")).handleGrant, [
      roles,
    ]),
    action("revoke USER", "Revoke roles from a user", async () => (await import("./user.ts")).handleRevoke, [
      roles,
    ]),
  ],
};

const permission = [
  text("path", "Key to apply the permission to; a trailing * matches a prefix"),
  yes("read", "Read permission"),
  yes("write", "Write permission"),
  { ...yes("readwrite", "Read and write permission"), alias: "rw" },
];

export const role: Group = {
  name: "role",
  summary: "Manage roles and their permissions",
  examples: [["role grant writers --path '/jobs/*' --readwrite", "Grant read and write access to a prefix"]],
  commands: [
    action("list", "List all roles", async () => (await import("./role.ts")).handleList),
    action("add ROLE", "Add a role", async () => (await import("./role.ts")).handleAdd),
    action("get ROLE", "Show a role's permissions", async () => (await import("./role.ts")).handleGet),
    action("remove ROLE", "Remove a role", async () => (await import("./role.ts")).handleRemove),
    action(
      "grant ROLE",
      "Grant a permission to a role",
      async () => (await import("./role.ts")).handleGrant,
      permission,
    ),
    action(
      "revoke ROLE",
      "Revoke a permission from a role",
      async () => (await import("./role.ts")).handleRevoke,
      permission,
    ),
  ],
};

export const auth: Group = {
  name: "auth",
  summary: "Enable or disable authentication",
  examples: [["auth enable", "Enable authentication; first create the user root"]],
  commands: [
    action("enable", "Enable authentication", async () => (await import("./auth.ts")).handleEnable),
    action(
      "disable",
      "Disable authentication, which gives every client full access",
      async () => (await import("./auth.ts")).handleDisable,
    ),
  ],
};
