/** The flags of every command: whom to ask, who asks, and the form of the answer. */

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
  flag("endpoints", "list", "127.0.0.1:2379", "servers to ask, with commas; tried in this order"),
  flag("write-out", "text", "simple", `form of the answer: ${formats.join(", ")}`, "w"),
  flag("hex", "yes", "false", "print keys and values as \\x61\\x62"),
  flag("user", "text", "", "name, or name:password; a missing password is asked for"),
  flag("password", "text", "", "password of --user"),
  flag("cacert", "text", "", "file of the authorities that signed the servers' certificates"),
  flag("cert", "text", "", "file of the client's certificate"),
  flag("key", "text", "", "file of the certificate's key"),
  flag("insecure-skip-tls-verify", "yes", "false", "do not check the server's certificate (tests only)"),
  flag("insecure-transport", "yes", "true", "no TLS where neither URL nor files ask for it"),
  flag("discovery-srv", "text", "", "domain whose SRV records name the servers", "d"),
  flag("discovery-srv-name", "text", "", "suffix of the service's name there"),
  flag("insecure-discovery", "yes", "true", "use records of servers without TLS, too"),
  flag("dial-timeout", "duration", "2s", "how long one server may take to connect"),
  flag("command-timeout", "duration", "5s", "how long a short command may take"),
  flag("keepalive-time", "duration", "2s", "how often a silent connection is tried; at least 6s are kept"),
  flag("keepalive-timeout", "duration", "6s", "how long that may take before the connection is given up"),
  flag("max-request-bytes", "whole", "0", "no effect: only the server limits the size of requests"),
  flag("max-recv-bytes", "whole", "0", "no effect: responses may have any size"),
  flag("debug", "yes", "false", "say on standard error how this command was set up"),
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
