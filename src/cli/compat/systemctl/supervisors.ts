/** Finds the agents whose supervisors run units on this host: systemctl and journalctl ask them without an address. */
import { readdir, readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { askSupervisor } from "../../../units/supervisor/host/control-socket.ts";
import type { ControlAnswer, ControlRequest } from "../../../units/supervisor/host/unit-facts.ts";
import type { Terminal } from "../../terminal.ts";

/** Their run directories (units/supervisor/host/run-directory.ts): those below /run, and the one in the data directory. */
export async function runDirectories(environment: Terminal["environment"]): Promise<string[]> {
  const shared = environment.ARGOSY_RUN ?? "/run/argosy";
  const names = await readdir(shared).catch(() => []);
  return [...names.map((name) => join(shared, name)), resolve(environment.AGENT_DATA_DIR || "data", "run")];
}

/** Where the supervisor of this run directory keeps logs; null if it is none. */
export async function logDirectoryOf(directory: string): Promise<string | null> {
  return readFile(join(directory, "logs"), "utf8").catch(() => null);
}

/** All supervisors that answer, one after the other until one knows the unit. Null: nobody is there. */
export async function ask(
  environment: Terminal["environment"],
  request: ControlRequest,
): Promise<ControlAnswer | null> {
  let last: ControlAnswer | null = null;
  for (const directory of await runDirectories(environment)) {
    const answer = await askSupervisor(join(directory, "control"), request).catch(() => null);
    if (!answer) continue;
    if (request.unit === null) last = joined(last, answer);
    else if (answer.ok || !answer.missing) return answer;
    else last = answer;
  }
  return last;
}

function joined(one: ControlAnswer | null, other: ControlAnswer): ControlAnswer {
  return one?.ok && other.ok ? { ok: true, units: [...one.units, ...other.units] } : other;
}
