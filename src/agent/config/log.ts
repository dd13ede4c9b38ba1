/** The flags of the log (etcd.md 15.2). */

import { ConfigError } from "../../base/config-error.ts";
import type { LogOptions } from "../../host/logger.ts";
import { type RunFlags, read } from "./flags.ts";

/** Throws ConfigError. */
export function parseLog(flags: RunFlags): LogOptions {
  const outputs = read(flags, "log-outputs")
    .split(",")
    .map((output) => output.trim());
  if (outputs.includes(""))
    throw new ConfigError(
      "log-outputs",
      "has an empty name; use a comma-separated list of stderr, stdout and file paths",
    );
  return {
    level: read(flags, "log-level"),
    format: read(flags, "log-format"),
    outputs,
  };
}
