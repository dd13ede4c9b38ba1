/** A context is a credentials file with a name, in the user's configuration directory. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { readOrEmpty } from "../../host/read-file.ts";
import type { Arguments } from "../command.ts";
import { endpointOf } from "../common-options.ts";
import { failure, usageError } from "../errors.ts";
import { type Environment, savePrivate } from "./credentials-file.ts";

const namePattern = /^\w[\w.-]{0,79}$/;

export function configDirectory({ XDG_CONFIG_HOME, HOME, USERPROFILE }: Environment): string | undefined {
  const home = HOME || USERPROFILE;
  const parent = XDG_CONFIG_HOME || (home && join(home, ".config"));
  return parent ? join(parent, "argosy") : undefined;
}

function inConfig(environment: Environment, ...names: string[]): string {
  const directory = configDirectory(environment);
  if (!directory) throw failure("cannot find the configuration directory; set HOME or XDG_CONFIG_HOME");
  return join(directory, ...names);
}

/** Throws CliError. */
export function contextPath(name: string, environment: Environment): string {
  if (!namePattern.test(name))
    throw usageError(`${JSON.stringify(name)} is not a context name; use letters, digits, dots and dashes`);
  return name === "default" ? inConfig(environment, "credentials") : inConfig(environment, "contexts", name);
}

/** Throws CliError. */
export function existingContext(name: string, environment: Environment): string {
  const path = contextPath(name, environment);
  if (existsSync(path)) return path;
  throw failure(`there is no context named ${name}; see agent context list, and agent context use NAME`);
}

export function contextNames(environment: Environment): string[] {
  if (!configDirectory(environment)) return [];
  const directory = inConfig(environment, "contexts");
  const names = ["default", ...(existsSync(directory) ? readdirSync(directory).sort() : [])];
  return names.filter((name) => namePattern.test(name) && existsSync(contextPath(name, environment)));
}

/** A removed context stays selected, so that commands fail instead of reaching another cluster. */
export function currentContext(environment: Environment): string | undefined {
  if (!configDirectory(environment)) return undefined;
  const selected = readOrEmpty(inConfig(environment, "current-context")).trim();
  return selected || (existsSync(contextPath("default", environment)) ? "default" : undefined);
}

export function selectContext(name: string, environment: Environment): void {
  savePrivate(inConfig(environment, "current-context"), `${name}\n`);
}

/** Names the cluster of a completed connection, for messages. */
export function clusterText(given: Arguments, environment: Environment): string {
  const endpoint = endpointOf(given).split(",")[0]!;
  if (endpoint.startsWith("unix:")) return "this host's cluster";
  const path = given.maybe("credentials");
  const name = contextNames(environment).find((each) => contextPath(each, environment) === path);
  return name ? `the cluster ${name} (${endpoint})` : `the cluster at ${endpoint}`;
}
