/** Runs a program of the ingress settings on the leader. Its output may hold credentials, so it goes only to the agent's log. */
import type { Logger } from "../../../../base/ports.ts";
import { Commands } from "../../../../host/command/commands.ts";
import { CommandError } from "../../../../host/command/errors.ts";

export interface OperatorCommand {
  readonly kind: "DNS" | "address";
  readonly command: string;
  readonly args: readonly string[];
  /** The record or host that it is run for. */
  readonly subject: string;
  /** NAME=VALUE lines. */
  readonly variables: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

const outputLengthMax = 4096;
const path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/** Resolves with the problem, if it failed. */
export async function runOperatorCommand(
  options: OperatorCommand,
  logger: Logger,
): Promise<string | undefined> {
  const { kind, command, args, subject, timeoutMs } = options;
  const variables = variablesOf(options.variables);
  if (!variables)
    return `the secret of --${kind.toLowerCase()}-secret has a line that is not NAME=VALUE; correct it with agent secret update NAME`;
  const timeout = AbortSignal.timeout(timeoutMs);
  const signal = AbortSignal.any([options.signal, timeout]);
  const program = await new Commands()
    .start(command, args, { signal, environment: { PATH: path, ...variables } })
    .catch((error: unknown) => {
      if (!(error instanceof CommandError)) throw error;
    });
  if (!program)
    return `cannot run the ${kind} command ${command} on the leader; install it as an executable file on every server`;
  let output = "";
  program.stdin.end();
  program.stdout.setEncoding("utf8").on("data", (text: string) => {
    output = (output + text).slice(-outputLengthMax);
  });
  const { status, errors } = await program.ended;
  program.stdout.destroy();
  logger[status === 0 ? "debug" : "warn"](
    { action: args[0], name: subject, status, output, errors },
    `the ${kind} command ended`,
  );
  if (status === 0) return undefined;
  const outcome = timeout.aborted
    ? `timed out after ${timeoutMs / 1000} s`
    : status === null
      ? "was killed"
      : `exited with status ${status}`;
  return `the ${kind} command ${command} ${outcome} for ${subject}; its output is in the log of the leader's agent`;
}

function variablesOf(text: string): Record<string, string> | null {
  const pairs = text
    .split(/\r?\n/)
    .map((line) => line.trim())
    .filter((line) => line && !line.startsWith("#"))
    .map((line) => /^([A-Za-z_]\w*)=([^\0]*)$/.exec(line));
  return pairs.includes(null) ? null : Object.fromEntries(pairs.map((pair) => [pair![1], pair![2]]));
}
