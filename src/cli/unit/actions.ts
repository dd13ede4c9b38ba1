/**
 * What can be done with units, as a table of two fronts: `agent unit VERB` and `fleetctl VERB` (fleet.md 2.4). The fronts add how the
 * cluster is reached. Examples begin with the verb.
 */
import type { Options } from "yargs";
import type { Action } from "../command.ts";
import { sshPortOption } from "../ssh/options.ts";

const waiting: Readonly<Record<string, Options>> = {
  "no-block": {
    type: "boolean",
    default: false,
    describe: "Do not wait for the units to reach the desired state",
  },
  "block-attempts": {
    type: "string",
    default: "0",
    describe: "Number of two-second polls before giving up; 0 uses --timeout",
  },
  timeout: {
    type: "string",
    describe: "Time to wait, such as 30s; 0 waits indefinitely",
    defaultDescription: "60s for agent, 0 for fleetctl",
  },
};

const replacing: Readonly<Record<string, Options>> = {
  replace: { type: "boolean", default: false, describe: "Replace an existing unit whose file differs" },
};

/** A verb that makes units from files if needed. Names without a suffix are services. */
function raising(
  name: string,
  summary: string,
  effect: string,
  options: Action["options"],
  load: Action["load"],
): Action {
  return {
    name,
    positionals: "<unit..>",
    summary,
    options: { ...options, ...replacing },
    examples: [
      [`${name} hello.service`, effect],
      [`${name} web@1 web@2`, "Use two instances of the template web@.service"],
      [`${name} --replace ./hello.service`, "Replace the unit file stored in the cluster"],
    ],
    load,
  };
}

/** A verb for units that the cluster has. */
function known(
  name: string,
  positionals: string,
  summary: string,
  options: Action["options"],
  load: Action["load"],
): Action {
  const examples: Action["examples"] = [[`${name} hello.service`, summary]];
  return { name, positionals, summary, options, examples, load };
}

const journalOptions: Readonly<Record<string, Options>> = {
  ...sshPortOption,
  lines: { alias: "n", type: "string", default: "10", describe: "Number of recent log lines to print" },
  follow: { alias: "f", type: "boolean", default: false, describe: "Keep printing new log lines" },
  sudo: { type: "boolean", default: false, describe: "Read the log with sudo" },
  output: { alias: "o", type: "string", default: "short", describe: "Output format, as in journalctl" },
};

export const unitActions: readonly Action[] = [
  raising("submit", "Submit unit files without starting them", "Submit a unit file", {}, async () => {
    return (await import("./raise.ts")).handleSubmit;
  }),
  raising(
    "load",
    "Schedule units on hosts without starting them",
    "Submit and schedule a unit",
    waiting,
    async () => {
      return (await import("./raise.ts")).handleLoad;
    },
  ),
  raising("start", "Start units in the cluster", "Submit, schedule and start a unit", waiting, async () => {
    return (await import("./raise.ts")).handleStart;
  }),
  known("stop", "<unit..>", "Stop units, leaving them loaded on their hosts", waiting, async () => {
    return (await import("./lower.ts")).handleStop;
  }),
  known("restart", "<unit..>", "Restart units one at a time", waiting, async () => {
    return (await import("./restart.ts")).handleRestart;
  }),
  known("unload", "<unit..>", "Stop units and unload them from their hosts", waiting, async () => {
    return (await import("./lower.ts")).handleUnload;
  }),
  known("destroy", "<unit..>", "Stop units and remove them from the cluster", waiting, async () => {
    return (await import("./destroy.ts")).handleDestroy;
  }),
  known("status", "<unit..>", "Show the systemctl status of units", sshPortOption, async () => {
    return (await import("./status.ts")).handleStatus;
  }),
  known("journal", "<unit>", "Print a unit's log from its host", journalOptions, async () => {
    return (await import("./status.ts")).handleJournal;
  }),
  known("cat", "<unit>", "Print a unit file as stored in the cluster", {}, async () => {
    return (await import("./cat.ts")).handleCat;
  }),
];

/** `agent machine ssh` and `fleetctl ssh`. */
export const sshAction: Action = {
  name: "ssh",
  positionals: "[word..]",
  summary: "Open a shell or run a command on a host",
  options: {
    ...sshPortOption,
    machine: { type: "string", describe: "Machine ID, or its prefix, of the host to connect to" },
    unit: { type: "string", describe: "Connect to the host that runs this unit" },
    "forward-agent": { alias: "A", type: "boolean", default: false, describe: "Forward the SSH agent" },
  },
  examples: [
    ["ssh 2444264c", "Open a shell on a host, selected by a prefix of its machine ID"],
    ["ssh hello.service -- uptime -p", "Run a command on the host that runs a unit"],
  ],
  load: async () => (await import("../machine/ssh.ts")).handleSsh,
};
