/** Servers: endpoint, member, move-leader, alarm, defrag. */
import { type Action, type Group, text, whole, yes } from "../command.ts";

const everyMember = yes("cluster", "Use the endpoints of all cluster members instead of --endpoints");

export const endpoint: Group = {
  name: "endpoint",
  summary: "Query the health, status or hash of each endpoint",
  flags: [everyMember],
  examples: [["endpoint health --cluster", "Check the health of every member"]],
  commands: [
    {
      name: "health",
      summary: "Check that each endpoint can serve a read",
      examples: [
        ["endpoint health -w json", "Print the result as JSON; exits with 1 if an endpoint is unhealthy"],
      ],
      load: async () => (await import("./health.ts")).handleHealth,
    },
    {
      name: "status",
      summary: `Show the status of each endpoint

The simple format has these comma-separated fields: endpoint, ID, version, size, is leader, is learner,
raft term, raft index, applied index, errors.`,
      examples: [["endpoint status --cluster -w table", "Show the leader and each member's raft index"]],
      load: async () => (await import("./each.ts")).handleStatus,
    },
    {
      name: "hashkv",
      summary: "Print a hash of each endpoint's key history, to compare their data",
      flags: [whole("rev", "Highest revision to hash; 0 means the latest")],
      examples: [["endpoint hashkv --cluster --rev 1234", "Compare all members at revision 1234"]],
      load: async () => (await import("./each.ts")).handleHash,
    },
  ],
};

const peerUrls = text("peer-urls", "Comma-separated peer URLs of the member");

export const member: Group = {
  name: "member",
  summary: "Manage cluster membership",
  examples: [["member list -w table", "List the members as a table"]],
  commands: [
    {
      name: "list",
      summary: "List the members",
      flags: [
        text(
          "consistency",
          "Read consistency: l (linearizable) or s (serializable, works without a quorum)",
          "s",
        ),
      ],
      examples: [
        ["member list", "Print ID, status, name, peer URLs, client URLs and is learner, separated by commas"],
      ],
      load: async () => (await import("./member.ts")).handleMemberList,
    },
    {
      name: "add",
      takes: "NAME",
      summary: "Add a member, and print the settings to start it with",
      flags: [peerUrls, yes("learner", "Add the member as a non-voting learner")],
      examples: [["member add m4 --peer-urls http://10.0.0.4:2380", "Add m4; do this before starting it"]],
      load: async () => (await import("./member.ts")).handleMemberAdd,
    },
    {
      name: "remove",
      takes: "ID",
      summary: "Permanently remove a member",
      examples: [["member remove 8211f1d0f64f3269", "Remove a member by its hexadecimal ID"]],
      load: async () => (await import("./member.ts")).handleMemberRemove,
    },
    {
      name: "update",
      takes: "ID",
      summary: "Change a member's peer URLs",
      flags: [peerUrls],
      examples: [
        [
          "member update 8211f1d0f64f3269 --peer-urls http://10.0.1.2:2380",
          "Set the new peer URL before moving the member",
        ],
      ],
      load: async () => (await import("./member.ts")).handleMemberUpdate,
    },
    {
      name: "promote",
      takes: "ID",
      summary: "Promote a learner to a voting member",
      examples: [["member promote 8211f1d0f64f3269", "Promote a learner that has caught up with the leader"]],
      load: async () => (await import("./member.ts")).handleMemberPromote,
    },
  ],
};

export const moveLeader: Action = {
  name: "move-leader",
  takes: "ID",
  summary: "Transfer leadership to another member; --endpoints must include the current leader",
  examples: [["move-leader 8211f1d0f64f3269", "Transfer leadership, for example before stopping the leader"]],
  load: async () => (await import("./move-leader.ts")).handleMoveLeader,
};

export const downgrade: Group = {
  name: "downgrade",
  summary: "Downgrade an etcd cluster to the previous release",
  examples: [
    ["downgrade validate 3.4", "Check whether the cluster can downgrade to 3.4, without changing it"],
  ],
  commands: [
    {
      name: "validate",
      takes: "TARGET_VERSION",
      summary: "Check whether the cluster can downgrade to a version",
      examples: [
        ["downgrade validate 3.4", "Check whether the cluster can downgrade to 3.4, without changing it"],
      ],
      load: async () => (await import("./downgrade.ts")).handleValidate,
    },
    {
      name: "enable",
      takes: "TARGET_VERSION",
      summary: "Start a downgrade. Argosy servers reject this request",
      examples: [["downgrade enable 3.4", "Start a downgrade to 3.4, after downgrade validate"]],
      load: async () => (await import("./downgrade.ts")).handleEnable,
    },
    {
      name: "cancel",
      summary: "Cancel a downgrade",
      examples: [["downgrade cancel", "Cancel the downgrade in progress"]],
      load: async () => (await import("./downgrade.ts")).handleCancel,
    },
  ],
};

export const alarm: Group = {
  name: "alarm",
  summary: "Manage the NOSPACE and CORRUPT alarms",
  examples: [["alarm list", "Print one active alarm per line; no output means no alarms"]],
  commands: [
    {
      name: "list",
      summary: "List all alarms",
      examples: [["alarm list", "Print one active alarm per line; no output means no alarms"]],
      load: async () => (await import("./alarm.ts")).handleAlarmList,
    },
    {
      name: "disarm",
      summary: "Clear all alarms; fix their cause first",
      examples: [["alarm disarm", "Clear the alarms, for example after compaction and defrag"]],
      load: async () => (await import("./alarm.ts")).handleAlarmDisarm,
    },
  ],
};

export const defrag: Action = {
  name: "defrag",
  summary: "Release disk space freed by compaction, one endpoint at a time",
  flags: [everyMember, text("data-dir", "Not supported; use etcdutl defrag for a stopped member")],
  examples: [["defrag --cluster", "Defragment every member"]],
  load: async () => (await import("./each.ts")).handleDefrag,
};
