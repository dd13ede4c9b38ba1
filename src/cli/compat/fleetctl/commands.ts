/** The commands of fleetctl: those of units (unit/actions.ts), its three lists, and what belongs to the program. */
import type { Options } from "yargs";
import type { Action, Group } from "../../command.ts";
import { sshAction, unitActions } from "../../unit/actions.ts";
import { globalOptions } from "./global-options.ts";

const listOptions = (fields: string, all: string): Readonly<Record<string, Options>> => ({
  fields: { type: "string", default: fields, describe: `Comma-separated columns to print: ${all}` },
  full: { alias: "l", type: "boolean", default: false, describe: "Print full IDs and hashes" },
  "no-legend": { type: "boolean", default: false, describe: "Omit the column headers" },
});

function list(name: string, summary: string, options: Action["options"], load: Action["load"]): Action {
  const examples: Action["examples"] = [
    [name, summary],
    [`${name} --no-legend --full`, "Print full values without headers, for scripts"],
  ];
  return { name, positionals: "", summary, options, examples, load };
}

/** A command about the program itself. */
function own(name: string, positionals: string, summary: string, load: Action["load"]): Action {
  const example = positionals === "<socket>" ? `${name} /var/run/fleet.sock` : name;
  return { name, positionals, summary, options: {}, examples: [[example, summary]], load };
}

const commands: readonly Action[] = [
  ...unitActions,
  sshAction,
  list(
    "list-machines",
    "List the machines in the cluster",
    listOptions("machine,ip,metadata", "machine, ip, metadata"),
    async () => (await import("./lists.ts")).listMachines,
  ),
  list(
    "list-units",
    "List the unit states reported by machines",
    listOptions("unit,machine,active,sub", "unit, load, active, sub, machine, hash"),
    async () => (await import("./lists.ts")).listUnits,
  ),
  list(
    "list-unit-files",
    "List the unit files stored in the cluster",
    listOptions("unit,hash,dstate,state,target", "unit, hash, dstate, state, target, global, desc"),
    async () => (await import("./lists.ts")).listUnitFiles,
  ),
  own(
    "fd-forward",
    "<socket>",
    "Connect standard input and output to a unix socket; used by --tunnel",
    async () => {
      return (await import("./fd-forward.ts")).handleFdForward;
    },
  ),
  own(
    "verify",
    "[unit..]",
    "Not supported: unit signing is deprecated",
    async () => async (_given, terminal) => {
      terminal.complain("WARNING: The signed/verified units feature is DEPRECATED and cannot be used.");
      return 2;
    },
  ),
  own("version", "", "Print the compatible fleet version", async () => {
    return (await import("./version.ts")).handleVersion;
  }),
];

export const fleetctlCommands: Group = {
  name: "fleetctl",
  summary: "Run units on the machines of a cluster.",
  examples: [
    ["start hello.service", "Submit a unit file and start the unit"],
    ["list-units", "Show which units run on which machines"],
    ["journal -f hello.service", "Follow a unit's log"],
  ],
  commands: commands.map((command) => ({ ...command, options: { ...globalOptions, ...command.options } })),
};
