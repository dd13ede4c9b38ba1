/** `etcdctl role`. */
import { type Group, yes } from "../command.ts";

const prefix = yes("prefix", "all keys that begin with KEY");
const fromKey = yes("from-key", "all keys from KEY on");

export const role: Group = {
  name: "role",
  summary: "Roles, and which keys they open",
  flags: [],
  examples: [["role grant-permission reader read --prefix /config/", "who has reader may read there"]],
  commands: [
    {
      name: "add",
      takes: "ROLE",
      summary: "Make a role that may do nothing yet",
      flags: [],
      examples: [["role add reader", "then grant-permission"]],
      load: async () => (await import("./role.ts")).handleRoleAdd,
    },
    {
      name: "delete",
      takes: "ROLE",
      summary: "Delete a role, also from its users",
      flags: [],
      examples: [["role delete reader", "for good"]],
      load: async () => (await import("./role.ts")).handleRoleDelete,
    },
    {
      name: "get",
      takes: "ROLE",
      summary: "Show what a role may do",
      flags: [],
      examples: [["role get reader", "keys to read, keys to write"]],
      load: async () => (await import("./role.ts")).handleRoleGet,
    },
    {
      name: "list",
      takes: "",
      summary: "Show all roles",
      flags: [],
      examples: [["role list", "a line for each"]],
      load: async () => (await import("./role.ts")).handleRoleList,
    },
    {
      name: "grant-permission",
      takes: "ROLE read|write|readwrite KEY [RANGE_END]",
      summary: "Let a role read or write a key, or the keys from KEY up to RANGE_END",
      flags: [prefix, fromKey],
      examples: [["role grant-permission writer readwrite --prefix /jobs/", "everything below a prefix"]],
      load: async () => (await import("./permission.ts")).handleGrant,
    },
    {
      name: "revoke-permission",
      takes: "ROLE KEY [RANGE_END]",
      summary: "Take a permission back, by the keys that it was granted for",
      flags: [prefix, fromKey],
      examples: [["role revoke-permission writer --prefix /jobs/", "the whole prefix again"]],
      load: async () => (await import("./permission.ts")).handleRevoke,
    },
  ],
};
