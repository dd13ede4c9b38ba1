/** The flags of every command: whom to ask, who asks, and the form of the answer. */

import { completeConnection } from "../../default-connection.ts";
import { CliError } from "../../errors.ts";
import { duration, text, whole, yes } from "./command.ts";
import { CtlError, exitCode } from "./exit.ts";
import { type Flag, isYes, type Parsed, problemOf } from "./flags.ts";

export const formats = ["simple", "json", "fields", "protobuf", "table"] as const;

export const globalFlags: readonly Flag[] = [
  {
    ...text("endpoints", "Comma-separated server endpoints, tried in order", "127.0.0.1:2379"),
    kind: "list",
  },
  { ...text("write-out", `Output format: ${formats.join(", ")}`, "simple"), short: "w" },
  yes("hex", "Print keys and values in hexadecimal, as \\x61\\x62"),
  text("user", "User to authenticate as, NAME or NAME:PASSWORD; prompts for a missing password"),
  text("password", "Password of --user"),
  text("auth-jwt-token", "JSON Web Token to authenticate with, instead of --user"),
  text("cacert", "Path to the CA bundle that verifies the servers' certificates"),
  text("cert", "Path to the client certificate"),
  text("key", "Path to the private key of --cert"),
  yes("insecure-skip-tls-verify", "Skip verification of server certificates (for testing only)"),
  yes("insecure-transport", "Connect without TLS unless the URL or a certificate flag requires it", "true"),
  { ...text("discovery-srv", "DNS domain whose SRV records list the servers"), short: "d" },
  text("discovery-srv-name", "Suffix of the service name in the SRV lookup"),
  yes("insecure-discovery", "Accept SRV records of servers without TLS", "true"),
  duration("dial-timeout", "Timeout for connecting to one server", "2s"),
  duration("command-timeout", "Timeout for short-running commands", "5s"),
  duration(
    "keepalive-time",
    "Idle time after which the client pings the server; values below 6s count as 6s",
    "2s",
  ),
  duration("keepalive-timeout", "Time to wait for a ping response before closing the connection", "6s"),
  whole("max-request-bytes", "No effect: only the server limits request size"),
  whole("max-recv-bytes", "No effect: response size is not limited"),
  yes("debug", "Print the effective settings to standard error"),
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
      if ((name === "password" || name === "auth-jwt-token") && value !== "") return [name, "(hidden)"];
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
