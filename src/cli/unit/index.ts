/** `agent unit`: what runs where. The verbs are fleet's (actions.ts); the others are ours. */
import type { Action, Group } from "../command.ts";
import { connectionOptions, outputOption } from "../common-options.ts";
import { sshOptions } from "../ssh/options.ts";
import { unitActions } from "./actions.ts";

/** The commands that print the output of a program that they run on a machine. */
const remoteOutput: Readonly<Record<string, Action["options"]>> = {
  // AGENT_OUTPUT does not replace the output of systemctl; only the flag does.
  status: { output: { ...outputOption.output, noVariable: true } },
  journal: {},
  ssh: {},
};

/** An action of both fronts below a group of the agent. */
export function ofAgent(group: string, action: Action): Action {
  const examples = action.examples.map(([line, effect]) => [`${group} ${line}`, effect] as const);
  const output = remoteOutput[action.name] ?? outputOption;
  return {
    ...action,
    examples,
    options: { ...connectionOptions, ...sshOptions, ...output, ...action.options },
  };
}

const list: Action = {
  name: "list",
  positionals: "[unit..]",
  summary: "List units with their hosts and states",
  options: { ...connectionOptions, ...outputOption },
  examples: [
    ["unit list", "List all units"],
    ["unit list hello -o json", "Print one unit as JSON"],
  ],
  load: async () => (await import("./list.ts")).handleList,
};

const explain: Action = {
  name: "explain",
  positionals: "<unit>",
  summary: "Explain the scheduling decision for a unit, host by host",
  options: { ...connectionOptions, ...outputOption },
  examples: [["unit explain hello.service", "Show why each host can or cannot run the unit"]],
  load: async () => (await import("./explain.ts")).handleExplain,
};

const defaultLost: Action = {
  name: "default-lost",
  positionals: "[mode]",
  summary: "Show or set the default Lost= policy, which applies when a unit's host stops reporting",
  options: { ...connectionOptions, ...outputOption },
  examples: [
    ["unit default-lost", "Print the current default: run, stop or wait"],
    ["unit default-lost stop", "Make a disconnected host stop its units before they start elsewhere"],
  ],
  load: async () => (await import("./default-lost.ts")).handleDefaultLost,
};

const importUnits: Action = {
  name: "import",
  positionals: "<from>",
  summary: "Import the units of another fleet or Argosy cluster",
  options: {
    ...connectionOptions,
    ...outputOption,
    inactive: { type: "boolean", default: false, describe: "Submit the units without starting them" },
    "from-user": {
      type: "string",
      describe: "User to authenticate as in the source cluster, in the same form as --user",
    },
  },
  examples: [
    ["unit import unix:///var/run/fleet.sock", "Import units from the local fleetd"],
    [
      "unit import --inactive http://10.0.0.9:49153",
      "Import units from a remote cluster without starting them",
    ],
  ],
  load: async () => (await import("./import.ts")).handleImport,
};

export const unit: Group = {
  name: "unit",
  summary: "Submit, run and inspect units",
  examples: [
    ["unit start hello.service", "Submit a unit file and start the unit"],
    ["unit list", "List all units with their hosts and states"],
    ["unit destroy hello.service", "Stop a unit and remove it from the cluster"],
  ],
  commands: [
    list,
    explain,
    ...unitActions.map((action) => ofAgent("unit", action)),
    defaultLost,
    importUnits,
  ],
};
