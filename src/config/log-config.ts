/** The flags of the log (etcd.md 15.2). */
import type { LogFormat, LogOptions } from "../host/logger.ts";
import { ConfigError, oneOf, type RunFlags } from "./config.ts";

const levels = ["debug", "info", "warn", "error"] as const;
const formats: readonly LogFormat[] = ["json", "text", "etcd"];

/** Throws ConfigError. */
export function parseLog(flags: RunFlags): LogOptions {
  const outputs = (flags["log-outputs"] ?? "stderr").split(",").map((output) => output.trim());
  if (outputs.includes(""))
    throw new ConfigError("log-outputs", "has an empty name; give stderr, stdout or paths, with commas");
  return {
    level: oneOf(flags, "log-level", levels, "info"),
    format: oneOf(flags, "log-format", formats, "json"),
    outputs,
  };
}
