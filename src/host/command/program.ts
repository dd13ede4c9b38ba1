/** A program that runs for long, such as tar or restic. Its input and output are pipes, so memory does not grow with their length. */
import { closeSync } from "node:fs";
import { Socket } from "node:net";
import type { Readable, Writable } from "node:stream";
import { errnoName } from "../errno.ts";
import { type ChildCalls, waitStatusOf } from "./child-calls.ts";
import { notStarted } from "./errors.ts";

/** Of standard error, this much of the start and of the end is kept. */
const errorsLengthMax = 4096;
/** How long an output is read after the end, in case a descendant that left the process group holds it open. */
const lingerMs = 1000;

export interface ProgramOptions {
  /** Kills the program's process group, and destroys its streams. */
  readonly signal: AbortSignal;
  /** The whole environment. Default: PATH alone. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Sends SIGTERM first, and SIGKILL after this time. */
  readonly stopGraceMs?: number;
}

export interface ProgramResult {
  /** Null if a signal ended it. */
  readonly status: number | null;
  readonly errors: string;
}

export interface Program {
  /** It is destroyed when the program ends. */
  readonly stdin: Writable;
  /** The caller must read, resume or destroy it. Its end does not mean that the program has succeeded. */
  readonly stdout: Readable;
  /** Never rejects. */
  readonly ended: Promise<ProgramResult>;
}

interface Request extends ProgramOptions {
  readonly program: string;
  readonly argv: readonly string[];
}

export async function startProgram(request: Request, calls: ChildCalls): Promise<Program> {
  const { signal, stopGraceMs } = request;
  signal.throwIfAborted();
  const { pid, stdin, stdout, stderr } = await spawn(request, calls);
  const errors = boundedText(stderr);
  let timer: NodeJS.Timeout | undefined;
  const stop = (): void => {
    killGroup(pid, stopGraceMs ? "SIGTERM" : "SIGKILL");
    if (stopGraceMs) timer = setTimeout(() => killGroup(pid, "SIGKILL"), stopGraceMs);
  };
  if (signal.aborted) stop();
  else signal.addEventListener("abort", stop);
  const ended = waitStatusOf(pid, calls).then(async (wait) => {
    const status = (wait & 0x7f) === 0 ? (wait >> 8) & 0xff : null;
    signal.removeEventListener("abort", stop);
    clearTimeout(timer);
    stdin.destroy();
    if (signal.aborted) stdout.destroy();
    const linger = setTimeout(() => stderr.destroy(), lingerMs);
    return { status, errors: await errors.finally(() => clearTimeout(linger)) };
  });
  return { stdin, stdout, ended };
}

/** Runs a program to its end, and collects its output. */
export async function runProgram(
  request: Request,
  input: string,
  calls: ChildCalls,
): Promise<ProgramResult & { readonly output: string }> {
  const { stdin, stdout, ended } = await startProgram(request, calls);
  const chunks: Buffer[] = [];
  const closed = new Promise((resolve) =>
    stdout.on("data", (chunk: Buffer) => chunks.push(chunk)).on("close", resolve),
  );
  stdin.end(input);
  const result = await ended;
  const linger = setTimeout(() => stdout.destroy(), lingerMs);
  await closed;
  clearTimeout(linger);
  return { ...result, output: Buffer.concat(chunks).toString() };
}

async function spawn(
  { program, argv, environment = {} }: Request,
  calls: ChildCalls,
): Promise<{ pid: number } & Record<"stdin" | "stdout" | "stderr", Socket>> {
  const [input, output, errors] = [calls.pipe(), calls.pipe(), calls.pipe()];
  const open = new Set([input, output, errors].flatMap((ends) => ends ?? []));
  const streamOf = (fd: number, writable: boolean): Socket => {
    open.delete(fd);
    // EPIPE is expected when the program ends early, and its status says why.
    return new Socket({ fd, writable, readable: !writable }).on("error", () => {});
  };
  try {
    if (!input || !output || !errors) throw notStarted(program, "too many open files");
    const pid = await calls.spawn({
      path: argv[0]!,
      argv,
      environment: Object.entries(environment).map(([name, value]) => `${name}=${value}`),
      descriptors: [input[0], output[1], errors[1]],
      freshSignals: true,
      ownGroup: true,
    });
    if (pid < 0) throw notStarted(program, errnoName(-pid));
    return {
      pid,
      stdin: streamOf(input[1], true),
      stdout: streamOf(output[0], false),
      stderr: streamOf(errors[0], false),
    };
  } finally {
    for (const descriptor of open) closeSync(descriptor);
  }
}

function boundedText(stream: Readable): Promise<string> {
  let head = "";
  let tail = "";
  stream.setEncoding("utf8").on("data", (text: string) => {
    const space = errorsLengthMax - head.length;
    head += text.slice(0, space);
    tail = (tail + text.slice(space)).slice(-errorsLengthMax);
  });
  return new Promise((resolve) => stream.on("close", () => resolve(head + tail)));
}

function killGroup(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-pid, signal);
  } catch {
    // The group has ended.
  }
}
