/** The environment of a unit's processes: `Environment=`, and how all its sources come together (fleet.md 11.2). */
import type { Assignment, ExecSettings } from "./exec-settings.ts";
import type { Environment } from "./variables.ts";

/** `K=V` with a name that a shell could use; undefined for anything else. */
export function parseAssignment(text: string): Assignment | undefined {
  const equals = text.indexOf("=");
  const name = text.slice(0, Math.max(equals, 0));
  return isVariableName(name) ? { name, value: text.slice(equals + 1) } : undefined;
}

export function isVariableName(text: string): boolean {
  return /^[A-Za-z_][A-Za-z0-9_]*$/.test(text);
}

/** What the environment is made of besides the settings. */
export interface EnvironmentSources {
  /** What the manager says: PATH, LANG, USER, HOME, INVOCATION_ID, MAINPID, NOTIFY_SOCKET ... */
  readonly given: Iterable<readonly [name: string, value: string]>;
  /** The agent's own environment, for PassEnvironment=. */
  readonly inherited: Readonly<Record<string, string | undefined>>;
  /** What was read from each of `environmentFiles`, in order. */
  readonly files: readonly (readonly Assignment[])[];
}

/** Later sources win: given, passed on, Environment=, files; UnsetEnvironment= comes last. */
export function processEnvironment(settings: ExecSettings, sources: EnvironmentSources): Environment {
  const environment = new Map(sources.given);
  if (settings.execSearchPath.length > 0) environment.set("PATH", settings.execSearchPath.join(":"));
  for (const name of settings.passEnvironment) {
    const value = sources.inherited[name];
    if (value !== undefined) environment.set(name, value);
  }
  for (const { name, value } of [settings.environment, ...sources.files].flat()) environment.set(name, value);
  for (const entry of settings.unsetEnvironment) {
    const [name, value] = entry.split(/=(.*)/s) as [string, string?];
    if (value === undefined || environment.get(name) === value) environment.delete(name);
  }
  return environment;
}
