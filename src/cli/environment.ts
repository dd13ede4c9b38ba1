/**
 * Every flag can also be given as an environment variable: `--data-dir` is AGENT_DATA_DIR, `--agent-ttl` AGENT_TTL. The flag wins. Variables that
 * no flag of this command corresponds to are ignored: one environment file serves all commands.
 */
import type { Option } from "./command.ts";
import { readSwitch } from "./switches.ts";

/** The variable of a flag. */
export function variableOf(flag: string): string {
  return `AGENT_${flag
    .replace(/^agent-/, "")
    .toUpperCase()
    .replaceAll("-", "_")}`;
}

/** The flags that the environment gives values to. An empty variable counts as absent, as in a shell's `${X:-}`. Throws `cli.usage`. */
export function fromEnvironment(
  options: Readonly<Record<string, Option>>,
  environment: Readonly<Record<string, string | undefined>>,
  nameVariable: (flag: string) => string = variableOf,
): Record<string, string | boolean> {
  const values: Record<string, string | boolean> = {};
  for (const [flag, option] of Object.entries(options)) {
    const variable = nameVariable(flag);
    const value = environment[variable];
    if (!value || option.noVariable) continue;
    values[flag] = option.type === "boolean" ? readSwitch(`--${flag} by ${variable}`, value) : value;
  }
  return values;
}
