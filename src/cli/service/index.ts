/** `agent service`: inspect and change deployed services. */
import type { Action, Group } from "../command.ts";
import {
  connectionOptions,
  forceRolloutOption,
  leaveDataOption,
  outputOption,
  rollbackSecretOptions,
  rolloutOptions,
  startEmptyOption,
} from "../common-options.ts";
import { serviceRun } from "../exec/index.ts";
import { projectOption } from "../project/index.ts";

const options: Action["options"] = {
  ...projectOption("Project of the services"),
  ...outputOption,
  ...connectionOptions,
};

const changeOptions: Action["options"] = { ...options, ...rolloutOptions };

export const service: Group = {
  name: "service",
  summary: "Inspect, scale, restart, roll back and remove services",
  examples: [
    ["service list", "List the services and their health"],
    ["service scale web 5", "Run five replicas"],
    ["service rollback web", "Return to the previous version"],
  ],
  commands: [
    {
      name: "list",
      summary: "List the services",
      options,
      examples: [
        ["service list", "Print the services as a table"],
        ["service list -o json", "Print the services as JSON"],
      ],
      load: async () => (await import("./list.ts")).handleList,
    },
    {
      name: "status",
      positionals: "<service>",
      summary: "Show a service's rollout and replicas, or a job's recent runs",
      options,
      examples: [
        ["service status web", "Show the replicas of web"],
        ["service status web -o json", "Print the same as JSON"],
      ],
      load: async () => (await import("./inspect.ts")).handleStatus,
    },
    serviceRun,
    {
      name: "scale",
      positionals: "<service> <replicas>",
      summary: "Change the number of replicas",
      options: { ...leaveDataOption, ...changeOptions },
      examples: [
        ["service scale web 5", "Run five replicas"],
        ["service scale web 0", "Stop all replicas and keep the service"],
      ],
      load: async () => (await import("./change.ts")).handleScale,
    },
    {
      name: "restart",
      positionals: "<service>",
      summary: "Replace every replica in a rollout, or run an unscheduled job again",
      options: { ...forceRolloutOption, ...changeOptions },
      examples: [
        ["service restart web", "Replace the replicas and wait"],
        ["service restart web --detach", "Start the rollout and return"],
      ],
      load: async () => (await import("./change.ts")).handleRestart,
    },
    {
      name: "history",
      positionals: "<service>",
      summary: "List the versions of a service",
      options,
      examples: [
        ["service history web", "List the versions"],
        ["service history web -o json", "Include each version's definition"],
      ],
      load: async () => (await import("./inspect.ts")).handleHistory,
    },
    {
      name: "rollback",
      positionals: "<service> [version]",
      summary: "Abort a rollout, or return to an earlier version",
      options: { ...rollbackSecretOptions, ...startEmptyOption, ...forceRolloutOption, ...changeOptions },
      examples: [
        ["service rollback web", "Return to the previous version"],
        ["service rollback web 3", "Deploy version 3 again"],
      ],
      load: async () => (await import("./change.ts")).handleRollback,
    },
    {
      name: "remove",
      positionals: "<service..>",
      summary: "Stop and delete services; their volumes stay",
      options: {
        ...changeOptions,
        detach: {
          ...changeOptions.detach,
          describe: "Return without waiting for the replicas to be removed",
        },
      },
      examples: [
        ["service remove web", "Remove one service"],
        ["service remove web db", "Remove two services"],
      ],
      load: async () => (await import("./change.ts")).handleRemove,
    },
    {
      name: "explain",
      positionals: "<service>",
      summary: "Explain where each replica is, and which hosts could run another",
      options,
      examples: [
        ["service explain web", "Find out why a replica has no host"],
        ["service explain web -o json", "Print the same as JSON"],
      ],
      load: async () => (await import("./inspect.ts")).handleExplain,
    },
    {
      name: "rebalance",
      positionals: "[service..]",
      summary: "Move replicas so that they are spread evenly again",
      options,
      examples: [
        ["service rebalance", "Rebalance all services"],
        ["service rebalance web", "Rebalance one service"],
      ],
      load: async () => (await import("./change.ts")).handleRebalance,
    },
  ],
};
