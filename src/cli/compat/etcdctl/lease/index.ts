/** `etcdctl lease`: grant, revoke, timetolive, list, keep-alive. */
import { type Group, yes } from "../command.ts";

export const lease: Group = {
  name: "lease",
  summary: "Leases: keys that go away unless somebody keeps them alive",
  flags: [],
  examples: [["lease grant 60", "then put --lease ID"]],
  commands: [
    {
      name: "grant",
      takes: "TTL",
      summary: "Make a lease of so many seconds",
      flags: [],
      examples: [["lease grant 60", "prints its id"]],
      load: async () => (await import("./grant.ts")).handleGrant,
    },
    {
      name: "revoke",
      takes: "ID",
      summary: "End a lease, and delete its keys",
      flags: [],
      examples: [["lease revoke 32695410dcc0ca06", "ids are hexadecimal"]],
      load: async () => (await import("./revoke.ts")).handleRevoke,
    },
    {
      name: "timetolive",
      takes: "ID",
      summary: "How long a lease has left",
      flags: [yes("keys", "and which keys go with it")],
      examples: [["lease timetolive 32695410dcc0ca06 --keys", "with its keys"]],
      load: async () => (await import("./time-to-live.ts")).handleTimeToLive,
    },
    {
      name: "list",
      takes: "",
      summary: "Show all leases",
      flags: [],
      examples: [["lease list", "a line for each"]],
      load: async () => (await import("./list.ts")).handleList,
    },
    {
      name: "keep-alive",
      takes: "ID",
      summary: "Renew a lease again and again, until it is gone",
      flags: [yes("once", "only this time")],
      examples: [["lease keep-alive --once 32695410dcc0ca06", "from a script that runs often"]],
      load: async () => (await import("./keep-alive.ts")).handleKeepAlive,
    },
  ],
};
