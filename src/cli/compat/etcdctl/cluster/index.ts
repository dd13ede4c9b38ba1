/** Servers: endpoint, member, move-leader, alarm, defrag. */
import { type Action, type Group, text, whole, yes } from "../command.ts";

const everyMember = yes("cluster", "all members of the cluster instead of --endpoints");

export const endpoint: Group = {
  name: "endpoint",
  summary: "Ask each server about itself",
  flags: [everyMember],
  examples: [["endpoint health --cluster", "whether every member serves"]],
  commands: [
    {
      name: "health",
      takes: "",
      summary: "Whether each server can serve a read",
      flags: [],
      examples: [["endpoint health -w json", "for programs; exit code 1 if one cannot"]],
      load: async () => (await import("./health.ts")).handleHealth,
    },
    {
      name: "status",
      takes: "",
      summary: `Version, size, leader, term and index of each server. The simple form has, between commas: endpoint, id, version, size, is
leader, is learner, raft term, raft index, applied index, errors.`,
      flags: [],
      examples: [["endpoint status --cluster -w table", "who leads, and who lags"]],
      load: async () => (await import("./status.ts")).handleStatus,
    },
    {
      name: "hashkv",
      takes: "",
      summary: "A hash over the keys of each server: equal where the data is equal",
      flags: [whole("rev", "up to this revision; 0 is the newest")],
      examples: [["endpoint hashkv --cluster --rev 1234", "at one revision, so that they can be compared"]],
      load: async () => (await import("./hash.ts")).handleHash,
    },
  ],
};

const peerUrls = text("peer-urls", "where the others reach it, with commas");

export const member: Group = {
  name: "member",
  summary: "Who is in the cluster",
  flags: [],
  examples: [["member list -w table", "ids, names and addresses"]],
  commands: [
    {
      name: "list",
      takes: "",
      summary: "Show the members",
      flags: [],
      examples: [["member list", "between commas: id, status, name, peer URLs, client URLs, is learner"]],
      load: async () => (await import("./member-list.ts")).handleMemberList,
    },
    {
      name: "add",
      takes: "NAME",
      summary: "Let a server in, and show the settings to start it with",
      flags: [peerUrls, yes("learner", "without a vote until it is promoted")],
      examples: [["member add m4 --peer-urls http://10.0.0.4:2380", "before m4 is started"]],
      load: async () => (await import("./member-add.ts")).handleMemberAdd,
    },
    {
      name: "remove",
      takes: "ID",
      summary: "Remove a member for good",
      flags: [],
      examples: [["member remove 8211f1d0f64f3269", "ids are hexadecimal"]],
      load: async () => (await import("./member-change.ts")).handleMemberRemove,
    },
    {
      name: "update",
      takes: "ID",
      summary: "Give a member other peer URLs",
      flags: [peerUrls],
      examples: [["member update 8211f1d0f64f3269 --peer-urls http://10.0.1.2:2380", "before it moves"]],
      load: async () => (await import("./member-change.ts")).handleMemberUpdate,
    },
    {
      name: "promote",
      takes: "ID",
      summary: "Give a learner its vote",
      flags: [],
      examples: [["member promote 8211f1d0f64f3269", "once it has the data"]],
      load: async () => (await import("./member-change.ts")).handleMemberPromote,
    },
  ],
};

export const moveLeader: Action = {
  name: "move-leader",
  takes: "ID",
  summary: "Make another member the leader; --endpoints must name the present one",
  flags: [],
  examples: [["move-leader 8211f1d0f64f3269", "before the leader is stopped"]],
  load: async () => (await import("./move-leader.ts")).handleMoveLeader,
};

export const downgrade: Group = {
  name: "downgrade",
  summary: "Go back to the release before this one",
  flags: [],
  examples: [["downgrade validate 3.4", "whether the cluster could"]],
  commands: [
    {
      name: "validate",
      takes: "TARGET_VERSION",
      summary: "Whether the cluster can go back to that release",
      flags: [],
      examples: [["downgrade validate 3.4", "changes nothing"]],
      load: async () => (await import("./downgrade.ts")).handleValidate,
    },
    {
      name: "enable",
      takes: "TARGET_VERSION",
      summary: "Begin to go back; servers of Argosy refuse, as there is nothing to go back to",
      flags: [],
      examples: [["downgrade enable 3.4", "after downgrade validate"]],
      load: async () => (await import("./downgrade.ts")).handleEnable,
    },
    {
      name: "cancel",
      takes: "",
      summary: "Stay, after all",
      flags: [],
      examples: [["downgrade cancel", "while it is under way"]],
      load: async () => (await import("./downgrade.ts")).handleCancel,
    },
  ],
};

export const alarm: Group = {
  name: "alarm",
  summary: "Alarms: no space, or damaged data",
  flags: [],
  examples: [["alarm list", "nothing is good"]],
  commands: [
    {
      name: "list",
      takes: "",
      summary: "Show all alarms",
      flags: [],
      examples: [["alarm list", "a line for each"]],
      load: async () => (await import("./alarm.ts")).handleAlarmList,
    },
    {
      name: "disarm",
      takes: "",
      summary: "Take all alarms down, once their cause is gone",
      flags: [],
      examples: [["alarm disarm", "after compaction and defrag"]],
      load: async () => (await import("./alarm.ts")).handleAlarmDisarm,
    },
  ],
};

export const defrag: Action = {
  name: "defrag",
  takes: "",
  summary: "Give room that a compaction freed back to the file system, one server after the other",
  flags: [everyMember, text("data-dir", "of a stopped member, instead of asking servers")],
  examples: [["defrag --cluster", "every member"]],
  load: async () => (await import("./defrag.ts")).handleDefrag,
};
