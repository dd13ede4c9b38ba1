/** The flags of every command: whom to ask, who asks, and the form of the answer. */

import { completeConnection } from "../../default-connection.ts";
import { CliError } from "../../errors.ts";
import { CtlError, exitCode } from "./exit.ts";
import { type Flag, isYes, type Parsed, problemOf } from "./flags.ts";

const flag = (name: string, kind: Flag["kind"], initial: string, describe: string, short?: string): Flag => ({
  name,
  kind,
  initial,
  describe,
  ...(short ? { short } : {}),
});

export const formats = ["simple", "json", "fields", "protobuf", "table"] as const;

export const globalFlags: readonly Flag[] = [
  flag("endpoints", "list", "127.0.0.1:2379", "Comma-separated server endpoints, tried in order"),
  flag("write-out", "text", "simple", `Output format: ${formats.join(", ")}`, "w"),
  flag("hex", "yes", "false", "Print keys and values in hexadecimal, as \\x61\\x62"),
  flag("user", "text", "", "User to authenticate as, NAME or NAME:PASSWORD; prompts for a missing password"),
  flag("password", "text", "", "Password of --user"),
  flag("cacert", "text", "", "Path to the CA bundle that verifies the servers' certificates"),
  flag("cert", "text", "", "Path to the client certificate"),
  flag("key", "text", "", "Path to the private key of --cert"),
  flag(
    "insecure-skip-tls-verify",
    "yes",
    "false",
    "Skip verification of server certificates (for testing only)",
  ),
  flag(
    "insecure-transport",
    "yes",
    "true",
    "Connect without TLS unless the URL or a certificate flag requires it",
  ),
  flag("discovery-srv", "text", "", "DNS domain whose SRV records list the servers", "d"),
  flag("discovery-srv-name", "text", "", "Suffix of the service name in the SRV lookup"),
  flag("insecure-discovery", "yes", "true", "Accept SRV records of servers without TLS"),
  flag("dial-timeout", "duration", "2s", "Timeout for connecting to one server"),
  flag("command-timeout", "duration", "5s", "Timeout for short-running commands"),
  flag(
    "keepalive-time",
    "duration",
    "2s",
    "Idle time after which the client pings the server; values below 6s count as 6s",
  ),
  flag(
    "keepalive-timeout",
    "duration",
    "6s",
    "Time to wait for a ping response before closing the connection",
  ),
  flag("max-request-bytes", "whole", "0", "No effect: only the server limits request size"),
  flag("max-recv-bytes", "whole", "0", "No effect: response size is not limited"),
  flag("debug", "yes", "false", "Print the effective settings to standard error"),
];

/** The variable of a flag: `--write-out` is ETCDCTL_WRITE_OUT. */
export function variableOf(name: string): string {
  return `ETCDCTL_${name.toUpperCase().replaceAll("-", "_")}`;
}

/** Variables that belong to no flag. */
const others = ["ETCDCTL_API", "ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"];

/**
 * Adds what the environment says. Throws where a flag says it too: etcd refuses to guess which one was meant. `warn` hears of
 * variables that mean nothing, without their values: a misspelt ETCDCTL_PASSWORD has one, too.
 */
export function withEnvironment(
  parsed: Parsed,
  environment: Readonly<Record<string, string | undefined>>,
  warn: (line: string) => void,
): Parsed {
  const values = new Map(parsed.values);
  const known = new Map(globalFlags.map((each) => [variableOf(each.name), each]));
  for (const [variable, value = ""] of Object.entries(environment)) {
    if (!variable.startsWith("ETCDCTL_") || others.includes(variable)) continue;
    const found = known.get(variable);
    if (!found) {
      warn(`unrecognized environment variable ${variable}`);
    } else if (value === "") {
      // Counts as absent, as in a shell's ${X:-}.
    } else if (values.has(found.name)) {
      throw new CtlError(
        exitCode.failed,
        `conflicting environment variable "${variable}" is shadowed by corresponding command-line flag (either unset environment variable or disable flag)`,
      );
    } else {
      const problem = problemOf(found, value);
      // etcdctl goes on after an invalid value, and takes an invalid boolean for false.
      const isSwitch = found.kind === "yes";
      if (problem)
        warn(`environment variable ${variable} is ${isSwitch ? "read as false" : "ignored"}: ${problem}`);
      if (!problem || isSwitch) values.set(found.name, problem ? "false" : value);
    }
  }
  return { ...parsed, values };
}

/** What `--debug` shows; never the password. */
export function settingsOf(parsed: Parsed): string[] {
  return globalFlags
    .map(({ name, initial }): [string, string] => [name, parsed.values.get(name) ?? initial])
    .map(([name, value]) => {
      if (name === "password" && value !== "") return [name, "(hidden)"];
      return [name, name === "user" ? value.replace(/:.*/s, ":(hidden)") : value];
    })
    .map(([name, value]) => `${variableOf(name!)}=${value}`)
    .sort();
}

export function debugs(parsed: Parsed): boolean {
  return isYes(parsed.values.get("debug") ?? "false");
}

/** Adds the local socket or the credentials file of a secured cluster (cli/default-connection.ts). Throws CtlError. */
export function withDefaultConnection(
  parsed: Parsed,
  environment: Readonly<Record<string, string | undefined>>,
): Parsed {
  const values = new Map(parsed.values);
  if (values.has("discovery-srv")) return parsed;
  const [endpoint, credentials, cacert, cert, key] = [
    "endpoints",
    "credentials",
    "cacert",
    "cert",
    "key",
  ].map((name) => values.get(name));
  try {
    const found = completeConnection({ endpoint, credentials, cacert, cert, key }, environment);
    for (const [name, value] of Object.entries(found))
      if (value !== undefined) values.set(name === "endpoint" ? "endpoints" : name, value);
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    throw new CtlError(exitCode.failed, error.message);
  }
  return { ...parsed, values };
}
