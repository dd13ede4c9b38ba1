import { AgentError } from "./errors.ts";

/** A flag that cannot be used as given. `flag` is its name without dashes. Nothing has been read or written yet. */
export class ConfigError extends AgentError<{ code: "config.invalid"; flag: string }> {
  override readonly name = "ConfigError";
  constructor(flag: string, problem: string) {
    super(`--${flag}: ${problem}`, { code: "config.invalid", flag });
  }
}
