/** Runs the command of a session, and connects it to the link. */
import { randomUUID } from "node:crypto";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { setTimeout as delay, setImmediate as nextIteration } from "node:timers/promises";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { ChildCalls } from "../../../../host/command/child-calls.ts";
import type { ReplicaUnit } from "../../driver/core/unit.ts";
import { type CommandStart, type Message, Stream } from "../core/protocol.ts";
import type { Link } from "../shell/link.ts";
import { receive, Sender } from "../shell/streams.ts";
import { type Child, startChild } from "./child.ts";
import { type CommandFiles, type LaunchHost, launchOf } from "./launches.ts";
import { endProcesses, markVariable, processOf, signalGroup } from "./processes.ts";
import { setSizeInContainer } from "./terminal.ts";

export interface CommandHost extends LaunchHost {
  /** Holds the files of the commands that run. */
  readonly directory: string;
  readonly calls: ChildCalls;
}

/** After the command's end, output is awaited this long from processes that it left in the background. */
const lingerMs = 500;
const drainPollMs = 10;
/** More than two pipes and their streams hold. */
const bufferedBytesMax = 8 * 2 ** 20;
const pidPollMs = 2;
/** A shell's status for a command that it cannot find. */
const notFoundStatus = 127;

/** Resolves with the exit status, or with null if the replica has no process. If the link ends first, the command is ended. */
export async function runCommand(
  link: Link,
  { unit, start, ready }: { unit: ReplicaUnit; start: CommandStart; ready: Message },
  host: CommandHost,
): Promise<number | null> {
  const setsid = host.commands.find("setsid");
  if (!setsid) throw unavailable("the host lacks setsid; install util-linux");
  const id = randomUUID();
  const files = { process: `${host.directory}/${id}.json`, pid: `${host.directory}/${id}.pid` };
  await mkdir(host.directory, { recursive: true, mode: 0o700 });
  try {
    // The next agent finds the command by this file.
    await writeFile(files.process, "", { mode: 0o600 });
    const environment = [...(start.environment ?? []), `${markVariable}=${id}`];
    const launch = await launchOf(unit, { ...start, environment }, files, host);
    if (launch === null || link.ended.aborted) return null;
    const child = await startChild(launch, start.terminal, { calls: host.calls, setsid });
    try {
      const pid = unit.settings.container ? await pidInContainer(child, files, link) : child.pid;
      link.send(ready);
      const hasEnded = await attend(link, child, { id, pid, hasTerminal: start.terminal !== undefined });
      // Without control groups, the stop of a one-off replica would miss what the command has left in the background.
      if (hasEnded && start.type === "run" && launch.group === null) await endProcesses(id);
      if (hasEnded) return pid === null ? notFoundStatus : await child.status;
      const isRunning = (await Promise.race([child.status, nextIteration(null)])) === null;
      // The runtime ends with its command. If it were killed first, nothing in the container would reap the command.
      await endProcesses(id, isRunning ? [pid ?? child.pid] : []);
      return null;
    } finally {
      for (const stream of [child.input, ...child.outputs]) stream.destroy();
    }
  } finally {
    await Promise.all(Object.values(files).map((path) => rm(path, { force: true })));
  }
}

/** Null if the runtime ends without starting the command. */
async function pidInContainer(child: Child, files: CommandFiles, link: Link): Promise<number | null> {
  let hasEnded = false;
  void child.status.then(() => {
    hasEnded = true;
  });
  for (; ; await delay(pidPollMs)) {
    const isLast = hasEnded || link.ended.aborted;
    // crun creates the file before it writes it.
    const pid = Number(await readFile(files.pid, "utf8").catch(() => ""));
    if (pid > 0 || isLast) return pid || null;
  }
}

interface Running {
  readonly id: string;
  /** Of the command. In a container, `child` is its runtime. */
  readonly pid: number | null;
  readonly hasTerminal: boolean;
}

/** True when the command has ended and its output is sent. False if the link ended first. */
async function attend(link: Link, child: Child, { id, pid, hasTerminal }: Running): Promise<boolean> {
  const inContainer = pid !== child.pid ? pid : null;
  let [isRunning, isAtLineStart] = [true, true];
  receive(link, (bytes, _stream, done) => {
    isAtLineStart = bytes.at(-1) === 0x0a;
    child.input.write(bytes, done);
  });
  link.listen((message) => {
    if (message.type === "resize") {
      child.resize(message);
      if (hasTerminal && isRunning && inContainer) setSizeInContainer(inContainer, message);
    } else if (message.type === "signal" && isRunning && pid !== null) void signalGroup(pid, message.name);
    // A terminal has no end of input, except Ctrl-D at the start of a line.
    else if (message.type === "end" && hasTerminal) child.input.write(isAtLineStart ? "\x04" : "\x04\x04");
    else if (message.type === "end") child.input.end();
  });
  const sender = new Sender(link);
  const sent = Promise.all(
    child.outputs.map((output, at) => sender.send(output, at === 0 ? Stream.output : Stream.errors)),
  );
  const gone = new Promise((resolve) => link.onEnd(resolve));
  const stopWatching = inContainer ? freeRuntime(id, inContainer, sender) : null;
  await Promise.race([child.status, gone]);
  stopWatching?.();
  isRunning = false;
  await drain(sender, Promise.race([sent, gone]));
  return !link.ended.aborted;
}

/**
 * runc copies the output through pipes of its own, and reports the exit status only when they close. So the processes that a command has
 * left with them are ended. Returns the function that stops watching.
 */
function freeRuntime(id: string, pid: number, sender: Sender): () => void {
  let stuckChecks = 0;
  const timer = setInterval(async () => {
    stuckChecks = !sender.isBlocked && (await processOf(pid)) === null ? stuckChecks + 1 : 0;
    if (stuckChecks === 2) await endProcesses(id);
  }, lingerMs);
  return () => clearInterval(timer);
}

/** Waits for the output that the command wrote before its end. A process in the background may keep the pipes open, and keep writing. */
async function drain(sender: Sender, closed: Promise<unknown>): Promise<void> {
  const end = sender.sentBytes + bufferedBytesMax;
  let isClosed = false;
  const markClosed = (): void => {
    isClosed = true;
  };
  await Promise.race([closed.then(markClosed), delay(lingerMs)]);
  while (!isClosed && sender.sentBytes < end) {
    const [before, wasBlocked] = [sender.sentBytes, sender.isBlocked];
    await delay(drainPollMs);
    // The event loop polls the pipes between these two, so they are empty if nothing is sent.
    await nextIteration();
    await nextIteration();
    if (!wasBlocked && sender.sentBytes === before) return;
  }
}
