/** Connects this process's input, output, terminal and signals to a command in a replica. */
import { spawnSync } from "node:child_process";
import { constants } from "node:os";
import { isatty } from "node:tty";
import {
  type CommandStart,
  decode,
  encode,
  type ForwardedSignal,
  forwardedSignals,
  type Size,
  Stream,
  sessionLimits,
} from "../../apps/replicas/exec/core/protocol.ts";
import type { Link } from "../../apps/replicas/exec/shell/link.ts";
import { receive, Sender } from "../../apps/replicas/exec/shell/streams.ts";
import { AgentError, errnoOf, isUsageError, messageOf } from "../../base/errors.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import { OutputQueue } from "../output-queue.ts";
import { serviceOf } from "../service/names.ts";
import type { Terminal } from "../terminal.ts";
import { lostText, openSession } from "./session.ts";

/** As in Docker, so that a script can tell a failed session from a failed command. */
const failedStatus = 125;
/** A signal that is repeated within this time ends the session, in case the command ignores it. */
const repeatMs = 2000;
/** timeout(1) signals both its child and their process group. */
const duplicateMs = 100;

export const handleExec: Handler = (given, terminal) =>
  orFailedStatus(terminal, async () => {
    const start = startOf("exec", given, terminal);
    return runRemotely(await connect(given, terminal), start, given, terminal);
  });

export async function orFailedStatus(terminal: Terminal, work: () => Promise<number>): Promise<number> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof AgentError) || isUsageError(error)) throw error;
    terminal.complain(`agent: ${error.message}`);
    return failedStatus;
  }
}

/** Throws `cli.usage`. */
export function startOf(
  type: CommandStart["type"],
  given: Arguments,
  { environment }: Terminal,
): CommandStart {
  const hasTerminal = !given.flag("no-tty") && (given.flag("tty") || (isatty(0) && isatty(1)));
  const variables = [...(hasTerminal ? [`TERM=${environment.TERM || "xterm"}`] : []), ...given.list("env")];
  const start: CommandStart = {
    type,
    command: given.list("command"),
    terminal: hasTerminal ? terminalSize() : undefined,
    environment: variables.map((entry) => {
      if (/^[^=]+=/.test(entry)) return entry;
      if (environment[entry] !== undefined) return `${entry}=${environment[entry]}`;
      throw usageError(`--env: "${entry}" is not NAME=VALUE, and this shell has no such variable`);
    }),
    user: given.maybe("run-as"),
    directory: given.maybe("workdir"),
    withoutVolumes: given.flag("no-volumes"),
  };
  const text = encode(start);
  if (Buffer.byteLength(text) > sessionLimits.messageBytes)
    throw usageError("the command and its variables exceed 256 KiB; pass the data on standard input");
  if (start.directory?.startsWith("/") === false)
    throw usageError(`--workdir: "${start.directory}" is not an absolute path`);
  if (!decode(text)) throw usageError(`--run-as: "${start.user}" is not USER or USER:GROUP`);
  return start;
}

/** Resolves with the command's exit status once its output is written. */
export async function runRemotely(
  client: ApiClient,
  start: CommandStart,
  given: Arguments,
  terminal: Terminal,
): Promise<number> {
  const link = await openSession(client, serviceOf(given));
  const result = Promise.withResolvers<number>();
  const output = new OutputQueue((_descriptor, error) => {
    // The pipes of Node and ksh are sockets. Closing one with unread data fails a blocked write with ECONNRESET.
    if (errnoOf(error) === "EPIPE" || errnoOf(error) === "ECONNRESET") result.resolve(statusOf("SIGPIPE"));
    else result.reject(failure(`cannot write the command's output: ${messageOf(error)}`));
    hasFailedWrite = true;
  });
  let [isReady, hasFailedWrite] = [false, false];
  receive(link, (bytes, stream, done) => output.push(stream === Stream.errors ? 2 : 1, bytes, done));
  // A dump that did not reach its file must not look like a success, so the result waits for the output.
  const afterOutput = (settle: () => void): void =>
    void output.flushed().then(() => hasFailedWrite || settle());
  link.listen((message) => {
    if (message.type === "note" && !isReady) terminal.complain(`agent: ${message.text}`);
    else if (message.type === "ready" && !isReady) {
      isReady = true;
      sendInput(link, start, given).catch(result.reject);
    } else if (message.type === "exit" || message.type === "error") {
      afterOutput(() =>
        message.type === "exit" ? result.resolve(message.status) : result.reject(failure(message.text)),
      );
      link.abort();
    }
  });
  link.onEnd((reason) => afterOutput(() => result.reject(failure(lostText(client, reason)))));
  let lastSignalAt = Number.NEGATIVE_INFINITY;
  for (const name of forwardedSignals)
    process.on(name, () => {
      const gapMs = performance.now() - lastSignalAt;
      if (gapMs < duplicateMs) return;
      const isRepeated = gapMs < repeatMs;
      lastSignalAt = performance.now();
      if (isReady && !isRepeated && !link.ended.aborted && name !== "SIGHUP")
        link.send({ type: "signal", name });
      else result.resolve(statusOf(name));
    });
  link.send(start);
  try {
    return await result.promise;
  } finally {
    link.abort();
    if (start.terminal && isatty(0)) process.stdin.setRawMode(false);
  }
}

/** Rejects if the input cannot be read, so that the command does not take a part of it for the whole. */
async function sendInput(link: Link, { terminal }: CommandStart, given: Arguments): Promise<void> {
  if (terminal && isatty(1)) {
    const resize = (): void => link.send({ type: "resize", ...terminalSize() });
    process.stdout.on("resize", resize);
  }
  if (!given.flag("no-input")) {
    if (terminal && isatty(0)) enterRawMode();
    const error = await new Sender(link).send(process.stdin, Stream.input);
    if (error) throw failure(`cannot read standard input: ${error.message}`);
  }
  link.send({ type: "end" });
}

function enterRawMode(): void {
  process.stdin.setRawMode(true);
  // Node's raw mode still adds a carriage return to each line feed, which garbles full-screen programs. Leaving it restores this too.
  // Some versions of uutils' stty act on standard output, so both are the terminal.
  if (process.platform !== "win32") spawnSync("stty", ["-opost"], { stdio: [0, 0, "ignore"] });
}

function terminalSize(): Size {
  const { rows = 0, columns = 0 } = isatty(1) ? process.stdout : {};
  return { rows: rows || 24, columns: columns || 80 };
}

function statusOf(signal: ForwardedSignal | "SIGPIPE"): number {
  // Windows has no SIGPIPE.
  return 128 + (signal === "SIGPIPE" ? 13 : constants.signals[signal]);
}
