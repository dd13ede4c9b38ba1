/** `agent exec`, `agent cp`, `agent service run` and `agent port-forward`. */
import type { Action } from "../command.ts";
import { connectionOptions, outputOption } from "../common-options.ts";
import { inputOptions } from "../deploy/index.ts";
import { projectOption } from "../project/index.ts";

const inProject = projectOption("Project of the service");

const commandOptions: Action["options"] = {
  tty: {
    alias: "t",
    type: "boolean",
    describe: "Give the command a terminal",
    defaultDescription: "if standard input and output are terminals",
  },
  "no-tty": { alias: "T", type: "boolean", describe: "Never give the command a terminal" },
  interactive: { alias: "i", type: "boolean", describe: "Pass on standard input, which is the default" },
  "no-input": { alias: "n", type: "boolean", describe: "Do not read standard input" },
  env: {
    alias: "e",
    type: "string",
    isRepeatable: true,
    describe: "Set a variable, as NAME=VALUE, or as NAME to copy it from this shell. Can be repeated",
  },
  "run-as": {
    alias: "u",
    type: "string",
    describe: "Run the command as USER[:GROUP] of the replica",
    defaultDescription: "the service's user",
  },
  workdir: { type: "string", describe: "Absolute path of the command's working directory" },
};

/** A variable such as AGENT_ENV in a shared environment file must not change a command. */
function withoutVariables(options: Action["options"]): Action["options"] {
  return Object.fromEntries(
    Object.entries(options).map(([name, option]) => [name, { ...option, noVariable: true }]),
  );
}

export const exec: Action = {
  name: "exec",
  summary: "Run a shell, or the command after --, in a running replica",
  positionals: "<service> [command..]",
  needsDashes: true,
  options: { ...withoutVariables(commandOptions), ...inProject, ...connectionOptions },
  examples: [
    ["exec web", "Open a shell in a replica of web"],
    ["exec db -- psql -U postgres", "Run a program on a terminal"],
    ["exec db -- pg_dump -U postgres > dump.sql", "Save a command's output in a local file"],
    ["exec web@3 -- env", "Choose the replica"],
  ],
  load: async () => (await import("./command.ts")).handleExec,
};

export const serviceRun: Action = {
  name: "run",
  summary: "Run a command in a one-off replica, or run a job now",
  positionals: "<service> [command..]",
  needsDashes: true,
  options: {
    ...withoutVariables({
      ...commandOptions,
      "no-volumes": {
        type: "boolean",
        describe: "Leave out the service's data, which can have only one writer",
      },
      "compose-file": {
        alias: "f",
        type: "string",
        isRepeatable: true,
        describe: "Deploy the service from this file first, without adding replicas",
        defaultDescription: "compose.yaml, for a service of an inactive profile",
      },
      ...inputOptions,
      build: { type: "boolean", describe: "Build the image of the service in that file" },
      rm: { type: "boolean", describe: "Remove the one-off replica afterwards, which is the default" },
      detach: { alias: "d", type: "boolean", describe: "For a job: return once its run has been created" },
    }),
    ...inProject,
    ...outputOption,
    ...connectionOptions,
  },
  examples: [
    [
      "service run web -- ./manage.py migrate",
      "Run a migration with the image, variables and secrets of web",
    ],
    ["service run db --no-volumes -- psql -h db", "Use the tools of db's image beside the running database"],
    ["service run nightly-report", "Run a scheduled job now, and wait for its result"],
  ],
  load: async () => (await import("./run.ts")).handleRun,
};

export const copy: Action = {
  name: "cp",
  summary: "Copy a file or directory between this machine and a replica",
  positionals: "<source> <destination>",
  options: {
    ...withoutVariables({ "run-as": commandOptions["run-as"]! }),
    ...inProject,
    ...connectionOptions,
  },
  examples: [
    ["cp db:/tmp/dump.sql .", "Copy a file from a replica of db"],
    ["cp uploads/. web@3:/app/uploads", "Copy the contents of a directory into one replica"],
  ],
  load: async () => (await import("./copy.ts")).handleCopy,
};

export const portForward: Action = {
  name: "port-forward",
  summary: "Reach a service's TCP ports from this machine, on loopback",
  positionals: "<service> <port..>",
  options: { ...inProject, ...outputOption, ...connectionOptions },
  examples: [
    ["port-forward db 5432", "Make port 5432 of db available at 127.0.0.1:5432"],
    ["port-forward db 15432:5432", "Use another local port; 0 picks a free one"],
  ],
  load: async () => (await import("./port-forward.ts")).handlePortForward,
};
