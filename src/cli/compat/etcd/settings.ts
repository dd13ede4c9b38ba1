/** What a command line of `etcd`, the environment and a configuration file ask for together (etcd.md 15.2, 15.3). */

import type { Remark } from "../../../agent/run-agent.ts";
import { messageOf } from "../../../base/errors.ts";
import { failure } from "../../errors.ts";
import { checked, readGoFlags } from "../../go-flags.ts";
import { readConfigFile } from "./config-file.ts";
import { etcdGoFlags, flagNamed } from "./flag-table.ts";
import { usesDiscovery } from "./translate.ts";

export type Settings =
  | { readonly type: "help" | "version" }
  | {
      readonly type: "start";
      /** By canonical name; only what was given. */
      readonly values: ReadonlyMap<string, string>;
      readonly remarks: readonly Remark[];
    };

type Environment = Readonly<Record<string, string | undefined>>;

/** Throws CliError: `cli.usage` where Go's flag package refuses (exit code 2), else exit code 1. */
export async function readSettings(words: readonly string[], environment: Environment): Promise<Settings> {
  const { values, rest } = readGoFlags(words, etcdGoFlags);
  if (values.get("help") === "true") return { type: "help" };
  if (values.get("version") === "true") return { type: "version" };
  if (rest[0] !== undefined) throw failure(strayWord(rest[0]));
  const path = values.get("config-file") || environment.ETCD_CONFIG_FILE;
  if (path) return fromFile(path);
  return withEnvironment(values, environment);
}

function strayWord(word: string): string {
  const advice = /^(true|false)$/.test(word) ? ` write a boolean flag as --flag=${word};` : "";
  return `'${word}' is not a valid flag:${advice} see etcd --help`;
}

async function fromFile(path: string): Promise<Settings> {
  const { values: written, remarks: own } = await readConfigFile(path);
  const values = new Map(written);
  // In a file, unlike on the command line, etcd lets discovery override the initial cluster of its sample.
  if (usesDiscovery(values) && values.get("initial-cluster") === flagNamed("initial-cluster")!.initial)
    values.delete("initial-cluster");
  const remarks: Remark[] = [
    { message: "using a configuration file; other flags and ETCD_* variables are ignored", fields: { path } },
    ...own,
  ];
  return { type: "start", values, remarks };
}

/** A flag wins over its variable. etcd refuses to start when both are given; an old variable in a unit file is no reason for that. */
function withEnvironment(given: ReadonlyMap<string, string>, environment: Environment): Settings {
  const values = new Map(given);
  const shadowed: string[] = [];
  const unknown: string[] = [];
  for (const [variable, value] of Object.entries(environment)) {
    if (!variable.startsWith("ETCD_") || variable === "ETCD_UNSUPPORTED_ARCH" || !value) continue;
    const name = variable.slice("ETCD_".length).toLowerCase().replaceAll("_", "-");
    const flag = flagNamed(name);
    if (flag === undefined || ["help", "version", "config-file"].includes(flag.name)) unknown.push(variable);
    else if (given.has(flag.name)) shadowed.push(variable);
    else {
      try {
        values.set(flag.name, checked(flag, value, variable));
      } catch (error) {
        throw failure(messageOf(error));
      }
    }
  }
  // A member that may fall back to being a proxy needs nothing to advertise.
  const mayBeProxy = Boolean(values.get("discovery")) && values.get("discovery-fallback") !== "exit";
  if (values.get("listen-client-urls") && !values.get("advertise-client-urls") && !mayBeProxy)
    throw failure("--advertise-client-urls is required when --listen-client-urls is set explicitly");
  const remarks: Remark[] = [];
  if (shadowed.length > 0)
    remarks.push({
      message: "ignoring environment variables that are overridden by flags",
      fields: { ignored: shadowed },
    });
  if (unknown.length > 0)
    remarks.push({ message: "unrecognized environment variables", fields: { ignored: unknown } });
  return { type: "start", values, remarks };
}
