/** Runs a service's backup command in its replica, as an exec health check is run. */
import { randomUUID } from "node:crypto";
import type { Logger } from "../../../base/ports.ts";
import type { Commands } from "../../../host/command/commands.ts";
import { containerNameOf, type ReplicaUnit } from "../../replicas/core/unit.ts";
import { killChecks } from "../../replicas/host/checks.ts";
import { likeUnit, mainPidOf } from "../../replicas/host/like-unit.ts";
import { unavailable } from "../../spec/errors.ts";

export interface DumpHost {
  readonly runDirectory: string;
  /** Null under systemd. */
  readonly groupName: string | null;
  readonly commands: Commands;
  readonly logger: Logger;
}

/** `killChecks` finds processes by this variable. */
const markVariable = "ARGOSY_HEALTH_CHECK";

/** The command's standard output. It throws at the end unless the command has succeeded, and kills the command if it is left early. */
export async function* dumpOf(
  unit: ReplicaUnit,
  command: readonly string[],
  signal: AbortSignal,
  host: DumpHost,
): AsyncIterable<Uint8Array> {
  const mark = `${host.runDirectory}/${randomUUID()}`;
  const { words, environment } = unit.settings.container
    ? { words: ["podman", "exec", `--env=${markVariable}=${mark}`, "--", containerNameOf(unit.name)] }
    : await inProgram(unit, mark, host);
  const [program, ...args] = [...words, ...command];
  const { stdin, stdout, ended } = await host.commands.start(program!, args, {
    signal,
    ...(environment && { environment }),
  });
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
