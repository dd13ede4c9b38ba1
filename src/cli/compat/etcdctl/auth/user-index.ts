/** `etcdctl user`. */
import { type Group, text, yes } from "../command.ts";

const fromInput = yes("interactive", "ask for the password twice; =false: a line of standard input", "true");

export const user: Group = {
  name: "user",
  summary: "Users, and which roles they have",
  flags: [],
  examples: [["user add anna", "asks for a password"]],
  commands: [
    {
      name: "add",
      takes: "NAME[:PASSWORD]",
      summary: "Make a user",
      flags: [
        text("new-user-password", "the password, for who does not mind the shell's history"),
        yes("no-password", "known by a client certificate only"),
        fromInput,
      ],
      examples: [["user add anna --interactive=false < password.txt", "from a script"]],
      load: async () => (await import("./user.ts")).handleUserAdd,
    },
    {
      name: "delete",
      takes: "NAME",
      summary: "Delete a user",
      flags: [],
      examples: [["user delete anna", "for good"]],
      load: async () => (await import("./user.ts")).handleUserDelete,
    },
    {
      name: "get",
      takes: "NAME",
      summary: "Show a user's roles",
      flags: [yes("detail", "and what each allows")],
      examples: [["user get anna --detail", "what she may do"]],
      load: async () => (await import("./user-show.ts")).handleUserGet,
    },
    {
      name: "list",
      takes: "",
      summary: "Show all users",
      flags: [],
      examples: [["user list", "a line for each"]],
      load: async () => (await import("./user-show.ts")).handleUserList,
    },
    {
      name: "passwd",
      takes: "NAME",
      summary: "Give a user another password",
      flags: [fromInput],
      examples: [["user passwd anna", "asks for it"]],
      load: async () => (await import("./user.ts")).handleUserPassword,
    },
    {
      name: "grant-role",
      takes: "NAME ROLE",
      summary: "Give a user a role",
      flags: [],
      examples: [["user grant-role anna reader", "she may do what reader may"]],
      load: async () => (await import("./user.ts")).handleUserGrant,
    },
    {
      name: "revoke-role",
      takes: "NAME ROLE",
      summary: "Take a role from a user",
      flags: [],
      examples: [["user revoke-role anna reader", "at once"]],
      load: async () => (await import("./user.ts")).handleUserRevoke,
    },
  ],
};
