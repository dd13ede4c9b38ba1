/**
 * Our etcdctl as a Client. Commands that end run in the test's own process, which spares hundreds of starts; those that go on, and hear
 * signals, are processes.
 */
import { PassThrough } from "node:stream";
import { buffer } from "node:stream/consumers";
import { etcdctlFront } from "../../src/cli/compat/etcdctl/front.ts";
import type { Terminal } from "../../src/cli/terminal.ts";
import { program } from "../support/program.ts";
import { type Client, type Printed, patience, RunningEtcdctl } from "./etcdctl.ts";

/** Our etcdctl as a program of its own. */
export const asProcess = { file: program[0], before: program.slice(1) };

/** Runs a whole command line, `--endpoints` included. */
export async function callOurs(
  words: readonly string[],
  input = "",
  environment: Terminal["environment"] = {},
): Promise<Printed> {
  const [out, err] = [new PassThrough(), new PassThrough()];
  const [stdout, stderr] = [buffer(out), buffer(err)];
  const exitCode = await etcdctlFront(words, {
    out: (text) => void out.write(text),
    write: (bytes) => void out.write(Buffer.from(bytes)),
    document: (text) => void out.write(text),
    complain: (...lines) => void err.write(`${lines.join("\n")}\n`),
    flushed: async () => {},
    input: async () => input,
    async *chunks() {
      yield Buffer.from(input);
    },
    secret: async () => null,
    environment: { PATH: process.env.PATH ?? "", ...environment },
  });
  out.end();
  err.end();
  return { stdout: (await stdout).toString(), stderr: (await stderr).toString(), exitCode };
}

/** A program that a command runs writes to our own output; those need a process. */
const runsProgram = (args: readonly string[]): boolean => args[0] === "lock" && args.length > 2;

export const ours: Client = {
  async run(endpoint, args, input) {
    if (!runsProgram(args)) return callOurs([`--endpoints=${endpoint}`, ...patience, ...args], input);
    const running = new RunningEtcdctl(endpoint, args, input, asProcess);
    const stdout = await running.end();
    return { stdout, stderr: "", exitCode: running.exitCode ?? -1 };
  },
  start: (endpoint, args, input) => new RunningEtcdctl(endpoint, args, input, asProcess),
};
