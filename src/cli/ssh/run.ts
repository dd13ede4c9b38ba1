/** Runs a program on a machine of the cluster, with our terminal: here if it is this one, else by ssh. */
import { type ChildProcess, spawn } from "node:child_process";
import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { originalEnvironment } from "../../base/runtime-variables.ts";
import type { Arguments } from "../command.ts";
import { logDirectoryOf, runDirectories } from "../compat/systemctl/supervisors.ts";
import { credentialsInUse, routeOf } from "../context/credentials-file.ts";
import { loginOf } from "../context/ssh-route.ts";
import { CliError, failure } from "../errors.ts";
import type { FleetMachine } from "../fleet-api.ts";
import type { Terminal } from "../terminal.ts";
import { quoted, sshFlags, sshPlace } from "./options.ts";

/**
 * What is an address to `ssh` and to the shell of a ProxyCommand, and nothing else. A machine says its own, and anybody may report as a
 * machine: taken as it comes, `-oProxyCommand=...` would run here.
 */
const addressPattern = /^[A-Za-z0-9:][A-Za-z0-9.:-]*$/;

/** ssh's exit code for a connection that could not be made. */
const sshFailed = 255;

/** Resolves with its exit code. Throws CliError if it cannot be started. */
export async function runOnMachine(
  given: Arguments,
  terminal: Terminal,
  machine: FleetMachine,
  words: readonly [string, ...string[]],
): Promise<number> {
  // The program shares our output.
  await terminal.flushed();
  if (await isThisHost(machine.id, terminal)) return (await runOurs(words, terminal)) ?? run(words);
  return runBySsh(given, terminal, machine, words.map(quoted).join(" "));
}

/** Without systemd we are systemctl and journalctl ourselves, whether or not there are links of those names. Null: it is another program's. */
async function runOurs(words: readonly string[], terminal: Terminal): Promise<number | null> {
  const [program, ...rest] = words[0] === "sudo" ? words.slice(1) : words;
  if (program !== "systemctl" && program !== "journalctl") return null;
  const { isSystemdHost } = await import("../../units/systemd/probe.ts");
  if (await isSystemdHost()) return null;
  if (program === "systemctl")
    return (await import("../compat/systemctl/front.ts")).systemctlFront(rest, terminal);
  return (await import("../compat/journalctl/front.ts")).journalctlFront(rest, terminal);
}

/** `command` is a line for the shell there; empty: a shell to talk to. */
export async function runBySsh(
  given: Arguments,
  terminal: Terminal,
  { id, primaryIP }: FleetMachine,
  command: string,
  more: readonly string[] = [],
): Promise<number> {
  if (!primaryIP) throw failure(`machine ${id} has no known address`);
  if (!addressPattern.test(primaryIP))
    throw failure(
      `machine ${id} reports the invalid address ${JSON.stringify(primaryIP)}; check which client registered this machine`,
    );
  const flags = sshFlags(given);
  const tunnel = given.maybe("tunnel");
  if (tunnel) {
    // Unlike -J this gives the host between the same options.
    const way = ["ssh", ...flags, "-W", "%h:%p", ...sshPlace("tunnel", tunnel)];
    flags.push("-o", `ProxyCommand=${way.map((word) => (word === "%h:%p" ? word : quoted(word))).join(" ")}`);
  }
  const port = given.maybe("ssh-port") ?? "22";
  const route = tunnel ? null : routeOf(credentialsInUse(given, terminal.environment), terminal.environment);
  const destination = route ? loginOf(route, primaryIP) : primaryIP;
  // A recorded login has its own port.
  const portFlag = route && port === "22" ? [] : ["-p", port];
  const target = [...more, ...portFlag, destination, ...(command === "" ? [] : [command])];
  const code = await run(["ssh", ...flags, ...target]);
  if (code === sshFailed)
    terminal.complain(
      `agent: ssh to machine ${id.slice(0, 8)} failed; check that ssh ${destination} works, or run this command on that machine`,
    );
  return code;
}

const passedOn = ["SIGTERM", "SIGHUP"] as const;

async function run([program, ...words]: readonly [string, ...string[]]): Promise<number> {
  const passOn = (signal: NodeJS.Signals): void => void child?.kill(signal);
  let child: ChildProcess | undefined;
  // Whoever ends us alone, such as `timeout`, means the program that speaks. A terminal tells both.
  for (const signal of passedOn) process.on(signal, passOn);
  try {
    return await new Promise((resolve, reject) => {
      child = spawn(program, words, { stdio: "inherit", env: originalEnvironment() });
      child.once("error", reject);
      child.once("exit", (code, signal) => resolve(signal === null ? (code ?? 1) : 1));
    });
  } catch (cause) {
    const why = errnoOf(cause) === "ENOENT" ? "command not found" : messageOf(cause);
    throw new CliError(`${program}: ${why}`, { code: "cli.failed" }, { cause });
  } finally {
    for (const signal of passedOn) process.off(signal, passOn);
  }
}

/** By /etc/machine-id, or, where a container has none, by what an agent of this host keeps in its place (store/server/identity.ts). */
async function isThisHost(machine: string, { environment }: Terminal): Promise<boolean> {
  const places = ["/etc/machine-id"];
  for (const directory of await runDirectories(environment)) {
    const logs = await logDirectoryOf(directory);
    if (logs !== null) places.push(join(dirname(logs), "machine-id"));
  }
  const ids = await Promise.all(places.map((path) => readFile(path, "utf8").catch(() => "")));
  return ids.some((id) => id.trim() === machine);
}
