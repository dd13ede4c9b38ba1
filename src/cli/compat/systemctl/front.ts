/**
 * The front `systemctl` for hosts whose units the agent runs itself: the commands that people, scripts and fleetctl use, with systemctl's
 * texts and exit codes. It speaks with the supervisor on this host and asks no cluster; what fleet wants of a unit stays as it is.
 */

import { globMatches } from "../../../units/core/glob.ts";
import type { ControlVerb, UnitFacts } from "../../../units/supervisor/host/unit-facts.ts";
import { CliError, failure, usageError } from "../../errors.ts";
import type { Front, Terminal } from "../../terminal.ts";
import { lastLines } from "../journalctl/front.ts";
import { listOf, readFlags, type SystemctlFlags } from "./flags.ts";
import { fullName } from "./full-name.ts";
import { listTimers, listUnits } from "./lists.ts";
import { propertiesOf } from "./properties.ts";
import { statusText } from "./status.ts";
import { ask } from "./supervisors.ts";

interface Call {
  readonly names: readonly string[];
  readonly flags: SystemctlFlags;
  readonly terminal: Terminal;
}

/** Exit codes of systemctl: LSB's for states, LSB's for actions. */
const exit = { failed: 1, inactive: 3, unknown: 4, notLoaded: 5 } as const;

const helpText = `systemctl [OPTIONS...] COMMAND ...

Inspect and control the units that the agent's embedded supervisor runs on this host.

  status|show|cat [UNIT...]         is-active|is-failed|is-enabled UNIT...
  list-units|list-timers [PATTERN]  start|stop|restart|try-restart|reload|reset-failed UNIT...
`;

export const systemctlFront: Front = async (words, terminal) => {
  try {
    const { values: flags, positionals } = readFlags(words);
    if (flags.help) return say(terminal, helpText);
    if (flags.version) return say(terminal, "systemd 252 (argosy)\n");
    const [verb = "list-units", ...given] = positionals;
    const command = commands.get(verb);
    if (command) return await command({ names: given.map(fullName), flags, terminal });
    terminal.complain(`Unknown command verb ${verb}.`);
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    terminal.complain(error.message);
  }
  return exit.failed;
};

function say(terminal: Terminal, text: string): number {
  terminal.out(text);
  return 0;
}

const notThere = failure(
  "Failed to connect to the agent on this host: its embedded supervisor is not responding",
);

/** The unit, or null if there is none of that name. */
async function unitNamed(name: string, { terminal }: Call): Promise<UnitFacts | null> {
  const answer = await ask(terminal.environment, { verb: "facts", unit: name });
  if (!answer) throw notThere;
  return answer.ok ? answer.units[0]! : null;
}

async function allUnits({ names, terminal }: Call): Promise<UnitFacts[]> {
  const answer = await ask(terminal.environment, { verb: "facts", unit: null });
  if (!answer?.ok) throw notThere;
  const chosen = answer.units.filter(
    ({ name }) => names.length === 0 || names.some((pattern) => globMatches(pattern, name)),
  );
  return chosen.sort((one, other) => (one.name < other.name ? -1 : 1));
}

/** For each unit in turn; the exit code is the last that is not 0. */
async function each(call: Call, act: (name: string) => Promise<number>): Promise<number> {
  if (call.names.length === 0) throw usageError("Too few arguments.");
  let code = 0;
  for (const name of call.names) code = (await act(name)) || code;
  return code;
}

function act(verb: ControlVerb, onlyActive = false): (call: Call) => Promise<number> {
  return (call) =>
    each(call, async (name) => {
      const { terminal } = call;
      if (onlyActive && (await unitNamed(name, call))?.active !== "active") return 0;
      const answer = await ask(terminal.environment, { verb, unit: name });
      if (!answer) throw notThere;
      if (!answer.ok) {
        const problem = answer.missing && verb === "stop" ? `Unit ${name} not loaded.` : answer.problem;
        terminal.complain(`Failed to ${verb} ${name}: ${problem}`);
        return answer.missing ? exit.notLoaded : exit.failed;
      }
      const [unit] = answer.units;
      const broke =
        (verb === "start" || verb === "restart") &&
        (unit!.active === "failed" || unit!.sub === "auto-restart");
      if (broke)
        terminal.complain(
          `Job for ${name} failed.`,
          `See "systemctl status ${name}" and "journalctl -u ${name}" for details.`,
        );
      return broke ? exit.failed : 0;
    });
}

async function status(call: Call): Promise<number> {
  const { flags, terminal } = call;
  if (call.names.length === 0) return listUnits(await allUnits(call), flags, terminal);
  return each(call, async (name) => {
    const unit = await unitNamed(name, call);
    if (!unit) {
      terminal.complain(`Unit ${name} could not be found.`);
      return exit.unknown;
    }
    terminal.out(await statusText(unit, Date.now()));
    const lines = await lastLines(name, Number(flags.lines ?? 10), terminal.environment);
    if (lines !== "") terminal.out(`\n${lines}`);
    return unit.active === "inactive" || unit.active === "failed" ? exit.inactive : 0;
  });
}

async function show(call: Call): Promise<number> {
  const { flags, terminal } = call;
  const wanted = listOf(flags.property);
  const texts: string[] = [];
  for (const name of call.names) {
    const properties = [...propertiesOf(name, await unitNamed(name, call))];
    const chosen = properties.filter(([key]) => wanted?.includes(key) ?? true);
    texts.push(chosen.map(([key, value]) => (flags.value ? `${value}\n` : `${key}=${value}\n`)).join(""));
  }
  return say(terminal, texts.join("\n"));
}

function cat(call: Call): Promise<number> {
  return each(call, async (name) => {
    const unit = await unitNamed(name, call);
    if (unit) call.terminal.document(`# ${unit.path}\n${unit.text}`);
    else call.terminal.complain(`No files found for ${name}.`);
    return unit ? 0 : exit.failed;
  });
}

/** Prints the state of each; good if any of them is in a wanted one. */
function isIn(...wanted: string[]): (call: Call) => Promise<number> {
  return async (call) => {
    let found = false;
    await each(call, async (name) => {
      const active = (await unitNamed(name, call))?.active ?? "inactive";
      if (!call.flags.quiet) call.terminal.out(`${active}\n`);
      found ||= wanted.includes(active);
      return 0;
    });
    return found ? 0 : wanted.includes("failed") ? exit.failed : exit.inactive;
  };
}

/** Units of ours are never enabled: fleet links them, and starts them itself. */
function isEnabled(call: Call): Promise<number> {
  return each(call, async (name) => {
    if (await unitNamed(name, call)) call.terminal.out("linked-runtime\n");
    else call.terminal.complain(`Failed to get unit file state for ${name}: No such file or directory`);
    return exit.failed;
  });
}

const commands: ReadonlyMap<string, (call: Call) => Promise<number>> = new Map([
  ["status", status],
  ["show", show],
  ["cat", cat],
  ["is-active", isIn("active", "reloading")],
  ["is-failed", isIn("failed")],
  ["is-enabled", isEnabled],
  ["list-units", async (call) => listUnits(await allUnits(call), call.flags, call.terminal)],
  ["list-timers", async (call) => listTimers(await allUnits(call), call.flags, call.terminal)],
  ["start", act("start")],
  ["stop", act("stop")],
  ["restart", act("restart")],
  ["try-restart", act("restart", true)],
  ["reload", act("reload")],
  ["reset-failed", act("reset-failed")],
  // Files count as soon as the agent has them.
  ["daemon-reload", async () => 0],
]);
