/** The commands of fleetctl: those of units (unit/actions.ts), its three lists, and what belongs to the program. */
import type { Options } from "yargs";
import type { Action, Group } from "../../command.ts";
import { sshAction, unitActions } from "../../unit/actions.ts";
import { globalOptions } from "./global-options.ts";

const listOptions = (fields: string, all: string): Readonly<Record<string, Options>> => ({
  fields: { type: "string", default: fields, describe: `columns, of ${all}` },
  full: { alias: "l", type: "boolean", default: false, describe: "whole ids and hashes" },
  "no-legend": { type: "boolean", default: false, describe: "no line with the names of the columns" },
});

function list(name: string, summary: string, options: Action["options"], load: Action["load"]): Action {
  const examples: Action["examples"] = [
    [name, summary.toLowerCase()],
    [`${name} --no-legend --full`, "for scripts"],
  ];
  return { name, positionals: "", summary, options, examples, load };
}

/** A command about the program itself. */
function own(name: string, positionals: string, summary: string, load: Action["load"]): Action {
  const example = positionals === "<socket>" ? `${name} /var/run/fleet.sock` : name;
  return { name, positionals, summary, options: {}, examples: [[example, summary.toLowerCase()]], load };
}

const commands: readonly Action[] = [
  ...unitActions,
  sshAction,
  list(
    "list-machines",
    "List the machines of the cluster",
    listOptions("machine,ip,metadata", "machine, ip, metadata"),
    async () => (await import("./lists.ts")).listMachines,
  ),
  list(
    "list-units",
    "List what machines report of units",
    listOptions("unit,machine,active,sub", "unit, load, active, sub, machine, hash"),
    async () => (await import("./lists.ts")).listUnits,
  ),
  list(
    "list-unit-files",
    "List the units that the cluster has",
    listOptions("unit,hash,dstate,state,target", "unit, hash, dstate, state, target, global, desc"),
    async () => (await import("./lists.ts")).listUnitFiles,
  ),
  own(
    "fd-forward",
    "<socket>",
    "Join standard input and output with a unix socket, for --tunnel",
    async () => {
      return (await import("./fd-forward.ts")).handleFdForward;
    },
  ),
  own("verify", "[unit..]", "Gone: units are not signed", async () => async (_given, terminal) => {
    terminal.complain("WARNING: The signed/verified units feature is DEPRECATED and cannot be used.");
    return 2;
  }),
  own("version", "", "Print the version of fleet that this follows", async () => {
    return (await import("./version.ts")).handleVersion;
  }),
];

export const fleetctlCommands: Group = {
  name: "fleetctl",
  summary: "Run units on the machines of a cluster.",
  examples: [
    ["start hello.service", "hand in the file and run it on some machine"],
    ["list-units", "what runs where"],
    ["journal -f hello.service", "follow its log"],
  ],
  commands: commands.map((command) => ({ ...command, options: { ...globalOptions, ...command.options } })),
};
