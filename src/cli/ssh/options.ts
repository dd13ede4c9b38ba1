/** How commands reach other hosts: by the system's `ssh`, with the user's keys, agent and configuration. */
import type { Options } from "yargs";
import type { Arguments } from "../command.ts";
import { usageError } from "../errors.ts";

export const sshOptions: Readonly<Record<string, Options>> = {
  tunnel: { type: "string", describe: "SSH host to reach the cluster through, as HOST or HOST:PORT" },
  "ssh-username": {
    type: "string",
    describe: "User name for SSH connections",
    defaultDescription: "from the ssh configuration",
  },
  "ssh-timeout": { type: "string", default: "10", describe: "Timeout for SSH connections, in seconds" },
  "strict-host-key-checking": {
    type: "boolean",
    default: true,
    describe: "Verify SSH host keys; ssh prompts for or rejects unknown ones",
  },
  "known-hosts-file": {
    type: "string",
    describe: "Path to the SSH known hosts file",
    defaultDescription: "from the ssh configuration",
  },
};

export const sshPortOption: Readonly<Record<string, Options>> = {
  "ssh-port": { type: "string", default: "22", describe: "SSH port of the hosts" },
};

/** Words for `ssh` that hold for every host on the way. Throws `cli.usage`. */
export function sshFlags(given: Arguments): string[] {
  const seconds = Number(given.maybe("ssh-timeout") ?? "10");
  if (!(seconds > 0))
    throw usageError(`--ssh-timeout: "${given.maybe("ssh-timeout")}" is not a number of seconds`);
  const flags = ["-o", `ConnectTimeout=${Math.ceil(seconds)}`];
  const user = given.maybe("ssh-username");
  if (user) flags.push("-l", user);
  const known = given.maybe("known-hosts-file");
  if (!given.flag("strict-host-key-checking"))
    flags.push(
      "-o",
      "StrictHostKeyChecking=no",
      "-o",
      "UserKnownHostsFile=/dev/null",
      "-o",
      "LogLevel=ERROR",
    );
  else if (known) flags.push("-o", `UserKnownHostsFile=${known}`);
  return flags;
}

/** `host`, `host:22`, `[::1]:22` as words for `ssh`. Throws `cli.usage`. */
export function sshPlace(flag: string, text: string): string[] {
  const [, bracketed, plain, port] =
    /^(?:\[([^\]]+)\]|([^:]+|[0-9a-fA-F:]*::?[0-9a-fA-F:]*))(?::(\d+))?$/.exec(text) ?? [];
  const host = bracketed ?? plain;
  // A host that looks like a flag would be one.
  if (!host || host.startsWith("-"))
    throw usageError(`--${flag}: "${text}" is not a host such as 10.0.0.1:22`);
  return port === undefined ? [host] : ["-p", port, host];
}

/** A word as a shell takes it unchanged. */
export function quoted(word: string): string {
  return /^[A-Za-z0-9_@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
