/** `etcdctl role`. */
import { type Group, yes } from "../command.ts";

const prefix = yes("prefix", "Apply to all keys with the prefix KEY");
const fromKey = yes("from-key", "Apply to all keys greater than or equal to KEY");

export const role: Group = {
  name: "role",
  summary: "Manage roles and their permissions",
  examples: [
    ["role grant-permission reader read --prefix /config/", "Let the role reader read keys under /config/"],
  ],
  commands: [
    {
      name: "add",
      takes: "ROLE",
      summary: "Create a role with no permissions",
      examples: [["role add reader", "Create the role reader"]],
      load: async () => (await import("./role.ts")).handleRoleAdd,
    },
    {
      name: "delete",
      takes: "ROLE",
      summary: "Delete a role and revoke it from all users",
      examples: [["role delete reader", "Delete the role reader"]],
      load: async () => (await import("./role.ts")).handleRoleDelete,
    },
    {
      name: "get",
      takes: "ROLE",
      summary: "Show a role's permissions",
      examples: [["role get reader", "Show the keys that reader can read and write"]],
      load: async () => (await import("./role.ts")).handleRoleGet,
    },
    {
      name: "list",
      summary: "List all roles",
      examples: [["role list", "Print one role per line"]],
      load: async () => (await import("./role.ts")).handleRoleList,
    },
    {
      name: "grant-permission",
      takes: "ROLE read|write|readwrite KEY [RANGE_END]",
      summary: "Grant a role access to a key, or to the range from KEY to RANGE_END",
      flags: [prefix, fromKey],
      examples: [
        ["role grant-permission writer readwrite --prefix /jobs/", "Grant read and write access to a prefix"],
      ],
      load: async () => (await import("./permission.ts")).handleGrant,
    },
    {
      name: "revoke-permission",
      takes: "ROLE KEY [RANGE_END]",
      summary: "Revoke a role's permission; specify the same key or range as in the grant",
      flags: [prefix, fromKey],
      examples: [["role revoke-permission writer --prefix /jobs/", "Revoke access to a prefix"]],
      load: async () => (await import("./permission.ts")).handleRevoke,
    },
  ],
};
