/** `agent project`. */
import type { Action, Group } from "../command.ts";
import {
  connectionOptions,
  explicitSwitch,
  explicitValue,
  forceRolloutOption,
  outputOption,
  rollbackSecretOptions,
  rolloutOptions,
  startEmptyOption,
  verboseOption,
} from "../common-options.ts";

const options: Action["options"] = { ...outputOption, ...connectionOptions };

export function projectOption(describe: string): Action["options"] {
  return { project: { type: "string", alias: "p", noVariable: true, describe } };
}

export const project: Group = {
  name: "project",
  summary: "List, stop, start, roll back, drill and remove projects",
  examples: [
    ["project list", "List the projects and their health"],
    ["project remove staging", "Remove the services of staging, and keep its volumes"],
  ],
  commands: [
    {
      name: "list",
      summary: "List the projects",
      options,
      examples: [
        ["project list", "Print the projects as a table"],
        ["project list -o json", "Print the projects as JSON"],
      ],
      load: async () => (await import("./handlers.ts")).handleList,
    },
    {
      name: "status",
      positionals: "<project>",
      summary: "Show a project's services, volumes and earlier deploys",
      options,
      examples: [
        ["project status shop", "Show the project shop"],
        ["project status default", "Show the services without a project name"],
      ],
      load: async () => (await import("./handlers.ts")).handleStatus,
    },
    {
      name: "releases",
      positionals: "<project> [number]",
      summary: "List a project's releases, or show what one has changed",
      options,
      examples: [
        ["project releases shop", "List the releases with their commits and results"],
        ["project releases shop 14", "Show the changes and the images of release 14"],
      ],
      load: async () => (await import("../release/list.ts")).handleReleases,
    },
    {
      name: "stop",
      positionals: "<project>",
      summary: "Stop a project's services and scheduled jobs, and keep their data",
      options: rolloutOptions,
      examples: [
        ["project stop shop", "Stop each service before its dependencies"],
        ["project stop shop --detach", "Return without waiting"],
      ],
      load: async () => (await import("./change.ts")).handleStop,
    },
    {
      name: "start",
      positionals: "<project>",
      summary: "Start a stopped project with its earlier numbers of replicas",
      options: rolloutOptions,
      examples: [
        ["project start shop", "Start each service after its dependencies"],
        ["project start shop --detach", "Return without waiting"],
      ],
      load: async () => (await import("./change.ts")).handleStart,
    },
    {
      name: "rollback",
      positionals: "<project>",
      summary: "Abort a project's rollouts, or return to an earlier release",
      options: {
        to: explicitValue(
          "Number of the release",
          "undo the last deploy that changed something, unless one has just failed",
        ),
        ...rollbackSecretOptions,
        ...startEmptyOption,
        ...forceRolloutOption,
        ...verboseOption,
        ...rolloutOptions,
      },
      examples: [
        ["project rollback shop", "Return to the services, versions and counts before the last deploy"],
        ["project rollback shop --to 12", "Return to release 12"],
        ["project rollback shop --detach", "Return without waiting"],
      ],
      load: async () => (await import("./change.ts")).handleRollback,
    },
    {
      name: "drill",
      positionals: "<project>",
      summary: "Prove that a project starts on its standby, without touching the running services",
      options: {
        every: explicitValue("Repeat the drill at this interval, such as 7d; 0 ends that"),
        detach: { type: "boolean", describe: "Do not wait for the result" },
        ...options,
      },
      examples: [
        ["project drill shop", "Start the services on a snapshot, and wait for their health checks"],
        ["project drill shop --every 7d", "Do that now, and then every week"],
      ],
      load: async () => (await import("./drill.ts")).handleDrill,
    },
    {
      name: "remove",
      positionals: "<project>",
      summary: "Stop and delete a project's services; its volumes and secrets stay",
      options: {
        volumes: explicitSwitch("Permanently delete its volumes and secrets too"),
        forget: explicitSwitch(
          "With --volumes, drop the records of data on hosts that are down, and leave their directories",
        ),
        confirm: explicitValue("Name of the project, to confirm --volumes without a prompt"),
        ...options,
      },
      examples: [
        ["project remove staging", "Remove the services"],
        ["project remove staging --volumes", "Delete its data too, after a confirmation"],
      ],
      load: async () => (await import("./handlers.ts")).handleRemove,
    },
  ],
};
