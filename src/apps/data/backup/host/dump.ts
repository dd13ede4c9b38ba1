/** Runs a service's backup command, or one that loads its dump, in its replica, as an exec health check is run. */

import { randomUUID } from "node:crypto";
import type { Logger } from "../../../../base/ports.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { Program } from "../../../../host/command/program.ts";
import { containerNameOf, type ReplicaUnit } from "../../../replicas/driver/core/unit.ts";
import { killChecks, markVariable } from "../../../replicas/driver/host/checks.ts";
import { likeUnit, mainPidOf } from "../../../replicas/driver/host/like-unit.ts";
import type { FreezerHost } from "./freezer.ts";

export interface DumpHost extends FreezerHost {
  readonly logger: Logger;
}

/** The command's standard output. It throws at the end unless the command has succeeded, and kills the command if it is left early. */
export async function* dumpOf(
  unit: ReplicaUnit,
  command: readonly string[],
  signal: AbortSignal,
  host: DumpHost,
): AsyncIterable<Uint8Array> {
  const mark = `${host.runDirectory}/${randomUUID()}`;
  const { stdin, stdout, ended } = await startIn(unit, command, { mark, signal, hasInput: false }, host);
  try {
    stdin.end();
    let bytes = 0;
    for await (const chunk of stdout) {
      bytes += chunk.length;
      yield chunk;
    }
    const { status, errors } = await ended;
    if (status === 0 && bytes > 0) return;
    // The error is stored and shown to viewers, so it leaves out what the command printed.
    host.logger.warn({ unit: unit.name, status, errors: errors.slice(-1000) }, "backup command failed");
    const outcome =
      status === null ? "was killed" : status === 0 ? "printed nothing" : `exited with status ${status}`;
    throw unavailable(`the backup command of ${unit.name} ${outcome}; see the agent's log on that host`);
  } finally {
    await killChecks(mark);
  }
}

export interface LoadResult {
  /** Such as "exited with status 1". Null if the command has succeeded. */
  readonly problem: string | null;
  /** The start and the end of its standard error. */
  readonly errors: string;
}

/** If `send` fails, the command is killed before its input ends, so that it does not take a part of the dump for the whole. */
export async function loadInto(
  unit: ReplicaUnit,
  command: readonly string[],
  send: (write: (chunk: Uint8Array) => Promise<void>) => Promise<void>,
  signal: AbortSignal,
  host: DumpHost,
): Promise<LoadResult> {
  const mark = `${host.runDirectory}/${randomUUID()}`;
  const killed = new AbortController();
  const kill = (): Promise<void> => killChecks(mark).finally(() => killed.abort());
  const { stdin, stdout, ended } = await startIn(
    unit,
    command,
    { mark, signal: killed.signal, hasInput: true },
    host,
  );
  const unread = unavailable("did not read all of its input");
  const write = (chunk: Uint8Array): Promise<void> =>
    new Promise((resolve, reject) => stdin.write(chunk, (error) => (error ? reject(unread) : resolve())));
  signal.addEventListener("abort", kill);
  try {
    stdout.resume();
    let problem: string | null = null;
    await send(write).catch((error: unknown) => {
      if (error !== unread) throw error;
      problem = unread.message;
    });
    stdin.end();
    const { status, errors } = await ended;
    if (errors !== "") host.logger.warn({ unit: unit.name, status, errors }, "load command printed errors");
    if (status !== 0) problem = status === null ? "was killed" : `exited with status ${status}`;
    return { problem, errors };
  } finally {
    signal.removeEventListener("abort", kill);
    await kill();
  }
}

async function startIn(
  unit: ReplicaUnit,
  command: readonly string[],
  { mark, signal, hasInput }: { mark: string; signal: AbortSignal; hasInput: boolean },
  host: DumpHost,
): Promise<Program> {
  const flags = [...(hasInput ? ["--interactive"] : []), `--env=${markVariable}=${mark}`];
  const { words, environment } = unit.settings.container
    ? { words: ["podman", "exec", ...flags, "--", containerNameOf(unit.name)] }
    : await inProgram(unit, mark, host);
  const [program, ...args] = [...words, ...command];
  return host.commands.start(program!, args, { signal, ...(environment && { environment }) });
}

async function inProgram(
  unit: ReplicaUnit,
  mark: string,
  { commands, groupName }: DumpHost,
): Promise<{ words: string[]; environment?: Record<string, string> }> {
  const mainPid = groupName === null ? await mainPidOf(unit, commands) : null;
  const { words, environment } = await likeUnit(unit, groupName === null ? "systemd" : "embedded", {
    mainPid,
  });
  return { words, environment: { ...environment, [markVariable]: mark } };
}
