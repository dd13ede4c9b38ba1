/** `etcdctl auth`, and what users and roles have in common. */
import type { Group } from "../command.ts";

export const auth: Group = {
  name: "auth",
  summary: "Enable or disable authentication",
  examples: [["auth enable", "Enable authentication; first create the user root and grant it the root role"]],
  commands: [
    {
      name: "enable",
      summary: "Enable authentication",
      examples: [
        ["auth enable", "Enable authentication; first create the user root and grant it the root role"],
      ],
      load: async () => (await import("./auth.ts")).handleEnable,
    },
    {
      name: "disable",
      summary: "Disable authentication, which gives every client full access",
      examples: [["--user root auth disable", "Disable authentication, prompting for root's password"]],
      load: async () => (await import("./auth.ts")).handleDisable,
    },
    {
      name: "status",
      summary: "Show whether authentication is enabled",
      examples: [
        ["auth status", "Show the status and the auth revision, which counts changes to users and roles"],
      ],
      load: async () => (await import("./auth.ts")).handleStatus,
    },
  ],
};
