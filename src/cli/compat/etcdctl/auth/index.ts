/** `etcdctl auth`, and what users and roles have in common. */
import type { Group } from "../command.ts";

export const auth: Group = {
  name: "auth",
  summary: "Ask clients who they are, or stop asking",
  flags: [],
  examples: [["auth enable", "after user add root, and user grant-role root root"]],
  commands: [
    {
      name: "enable",
      takes: "",
      summary: "From now on every client needs a user",
      flags: [],
      examples: [["auth enable", "needs a user root that has the role root"]],
      load: async () => (await import("./auth.ts")).handleEnable,
    },
    {
      name: "disable",
      takes: "",
      summary: "Everybody may do everything",
      flags: [],
      examples: [["--user root auth disable", "asks for root's password"]],
      load: async () => (await import("./auth.ts")).handleDisable,
    },
    {
      name: "status",
      takes: "",
      summary: "Whether clients need a user",
      flags: [],
      examples: [["auth status", "the revision counts changes of users and roles"]],
      load: async () => (await import("./auth.ts")).handleStatus,
    },
  ],
};
