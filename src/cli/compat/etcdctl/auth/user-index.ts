/** `etcdctl user`. */
import { type Group, text, yes } from "../command.ts";

const fromInput = yes(
  "interactive",
  "Prompt for the password; if false, read it from standard input",
  "true",
);

export const user: Group = {
  name: "user",
  summary: "Manage users and their roles",
  examples: [["user add anna", "Create a user, prompting for the password"]],
  commands: [
    {
      name: "add",
      takes: "NAME[:PASSWORD]",
      summary: "Create a user",
      flags: [
        text("new-user-password", "Password of the new user (visible in the shell history)"),
        yes("no-password", "Create a user without a password, for client certificate authentication"),
        fromInput,
      ],
      examples: [
        [
          "user add anna --interactive=false < password.txt",
          "Create a user, reading the password from a file",
        ],
      ],
      load: async () => (await import("./user.ts")).handleUserAdd,
    },
    {
      name: "delete",
      takes: "NAME",
      summary: "Delete a user",
      examples: [["user delete anna", "Delete the user anna"]],
      load: async () => (await import("./user.ts")).handleUserDelete,
    },
    {
      name: "get",
      takes: "NAME",
      summary: "Show a user's roles",
      flags: [yes("detail", "Also show the permissions of each role")],
      examples: [["user get anna --detail", "Show anna's roles and permissions"]],
      load: async () => (await import("./user.ts")).handleUserGet,
    },
    {
      name: "list",
      summary: "List all users",
      examples: [["user list", "Print one user per line"]],
      load: async () => (await import("./user.ts")).handleUserList,
    },
    {
      name: "passwd",
      takes: "NAME",
      summary: "Change a user's password",
      flags: [fromInput],
      examples: [["user passwd anna", "Prompt for anna's new password"]],
      load: async () => (await import("./user.ts")).handleUserPassword,
    },
    {
      name: "grant-role",
      takes: "NAME ROLE",
      summary: "Grant a role to a user",
      examples: [["user grant-role anna reader", "Grant the role reader to anna"]],
      load: async () => (await import("./user.ts")).handleUserGrant,
    },
    {
      name: "revoke-role",
      takes: "NAME ROLE",
      summary: "Revoke a role from a user",
      examples: [["user revoke-role anna reader", "Revoke the role reader from anna"]],
      load: async () => (await import("./user.ts")).handleUserRevoke,
    },
  ],
};
