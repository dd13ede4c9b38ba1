/** `member`, `user`, `role` and `auth`: the commands below them. */
import { type Action, type Group, text, yes } from "../command.ts";

export const member: Group = {
  name: "member",
  summary: "Who is in the cluster",
  flags: [],
  examples: [["member list", ""]],
  commands: [
    {
      name: "list",
      takes: "",
      summary: "Show all members, and who leads",
      flags: [],
      examples: [["member list", ""]],
      load: async () => (await import("./member.ts")).handleList,
    },
    {
      name: "add",
      takes: "NAME PEER-URL",
      summary: "Add a member; shows the variables that it has to start with",
      flags: [],
      examples: [["member add m4 http://10.0.0.4:2380", ""]],
      load: async () => (await import("./member.ts")).handleAdd,
    },
    {
      name: "remove",
      takes: "ID",
      summary: "Remove a member for good",
      flags: [],
      examples: [["member remove 8e9e05c52164694d", ""]],
      load: async () => (await import("./member.ts")).handleRemove,
    },
    {
      name: "update",
      takes: "ID PEER-URLS",
      summary: "Change where the others reach a member",
      flags: [],
      examples: [["member update 8e9e05c52164694d http://10.0.0.5:2380", ""]],
      load: async () => (await import("./member.ts")).handleUpdate,
    },
  ],
};

/** A command that needs no example. */
const action = (line: string, summary: string, load: Action["load"], flags: Action["flags"] = []): Action => {
  const [name, ...takes] = line.split(" ");
  return { name: name!, takes: takes.join(" "), summary, flags, examples: [], load };
};

const roles = text("roles", "their names, with commas");

export const user: Group = {
  name: "user",
  summary: "Who may use the store",
  flags: [],
  examples: [["user grant ann --roles writers", ""]],
  commands: [
    action("list", "Show all users", async () => (await import("./user.ts")).handleList),
    action(
      "add USER",
      "Add a user, as NAME or NAME:PASSWORD",
      async () => (await import("./user.ts")).handleAdd,
    ),
    action("get USER", "Show a user's roles", async () => (await import("./user.ts")).handleGet),
    action("remove USER", "Remove a user", async () => (await import("./user.ts")).handleRemove),
    action("passwd USER", "Change a password", async () => (await import("./user.ts")).handlePasswd),
    action("grant USER", "Give roles to a user", async () => (await import("./user.ts")).handleGrant, [
      roles,
    ]),
    action("revoke USER", "Take roles from a user", async () => (await import("./user.ts")).handleRevoke, [
      roles,
    ]),
  ],
};

const permission = [
  text("path", "a key, or with * at its end all that begin so"),
  yes("read", "for reading"),
  yes("write", "for writing"),
  { ...yes("readwrite", "for both"), alias: "rw" },
];

export const role: Group = {
  name: "role",
  summary: "What users may do",
  flags: [],
  examples: [["role grant writers --path '/jobs/*' --readwrite", ""]],
  commands: [
    action("list", "Show all roles", async () => (await import("./role.ts")).handleList),
    action("add ROLE", "Add a role", async () => (await import("./role.ts")).handleAdd),
    action("get ROLE", "Show what a role allows", async () => (await import("./role.ts")).handleGet),
    action("remove ROLE", "Remove a role", async () => (await import("./role.ts")).handleRemove),
    action("grant ROLE", "Allow something", async () => (await import("./role.ts")).handleGrant, permission),
    action(
      "revoke ROLE",
      "Allow it no more",
      async () => (await import("./role.ts")).handleRevoke,
      permission,
    ),
  ],
};

export const auth: Group = {
  name: "auth",
  summary: "Whether users and roles count",
  flags: [],
  examples: [["auth enable", "needs a user root"]],
  commands: [
    action("enable", "From now on they do", async () => (await import("./auth.ts")).handleEnable),
    action(
      "disable",
      "From now on everybody may do everything",
      async () => (await import("./auth.ts")).handleDisable,
    ),
  ],
};
