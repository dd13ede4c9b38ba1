/** `etcdctl lease`: grant, revoke, timetolive, list, keep-alive. */
import { type Group, yes } from "../command.ts";

export const lease: Group = {
  name: "lease",
  summary: "Manage leases, which delete their keys unless kept alive",
  examples: [["lease grant 60", "Create a 60-second lease for use with put --lease ID"]],
  commands: [
    {
      name: "grant",
      takes: "TTL",
      summary: "Create a lease with a TTL in seconds",
      examples: [["lease grant 60", "Create a 60-second lease and print its ID"]],
      load: async () => (await import("./handlers.ts")).handleGrant,
    },
    {
      name: "revoke",
      takes: "ID",
      summary: "Revoke a lease and delete its keys",
      examples: [["lease revoke 32695410dcc0ca06", "Revoke a lease by its hexadecimal ID"]],
      load: async () => (await import("./handlers.ts")).handleRevoke,
    },
    {
      name: "timetolive",
      takes: "ID",
      summary: "Show the remaining TTL of a lease",
      flags: [yes("keys", "Also list the keys attached to the lease")],
      examples: [["lease timetolive 32695410dcc0ca06 --keys", "Show a lease's TTL and keys"]],
      load: async () => (await import("./handlers.ts")).handleTimeToLive,
    },
    {
      name: "list",
      summary: "List all leases",
      examples: [["lease list", "Print one lease ID per line"]],
      load: async () => (await import("./handlers.ts")).handleList,
    },
    {
      name: "keep-alive",
      takes: "ID",
      summary: "Renew a lease until interrupted, or until it expires or is revoked",
      flags: [yes("once", "Renew the lease once and exit")],
      examples: [["lease keep-alive --once 32695410dcc0ca06", "Renew a lease once"]],
      load: async () => (await import("./handlers.ts")).handleKeepAlive,
    },
  ],
};
