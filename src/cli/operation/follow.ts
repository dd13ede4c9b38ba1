/** Follows an operation to its end. The leader does the work, so interrupting the command does not stop it. */
import {
  isActive,
  type OperationView,
  operationLimits,
  operationTitle,
} from "../../apps/rollout/operations/core/records.ts";
import { escaping } from "../../base/printable.ts";
import { binarySizeText } from "../../base/size-text.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments } from "../command.ts";
import { failure } from "../errors.ts";
import { forSteps } from "../output.ts";
import { throughOutage } from "../response-errors.ts";
import type { Terminal } from "../terminal.ts";

const lineEveryMs = 10_000;

export interface CommandContext {
  readonly client: ApiClient;
  readonly given: Arguments;
  readonly terminal: Terminal;
}

export function continuesText(id: number): string {
  return `the cluster continues with operation ${id}; see agent operation follow ${id}, or stop it with agent operation cancel ${id}`;
}

/** Prints `text` if Ctrl-C or SIGTERM ends the command during `work`. */
export async function explainingInterrupt<Result>(
  text: string,
  terminal: Terminal,
  work: () => Promise<Result>,
): Promise<Result> {
  const stopListening = (): unknown => process.off("SIGINT", interrupted).off("SIGTERM", interrupted);
  const interrupted = (signal: NodeJS.Signals): void => {
    stopListening();
    terminal.complain(`agent: interrupted; ${text}`);
    void terminal.flushed().then(() => process.kill(process.pid, signal));
  };
  process.on("SIGINT", interrupted).on("SIGTERM", interrupted);
  return work().finally(stopListening);
}

/** Prints the operation's steps until it ends or `signal` aborts. */
export async function watchOperation<Result>(
  id: number,
  { client, given, terminal }: CommandContext,
  signal?: AbortSignal,
): Promise<OperationView<Result>> {
  const steps = forSteps(given, terminal);
  const progress = progressOf(steps);
  for (let seen: OperationView | undefined; ; ) {
    const input = {
      params: { id: String(id) },
      query: { after: seen?.cursor, wait: operationLimits.waitMs },
    };
    const view = await throughOutage(() => client.call("GET /argosy/v1/operations/:id", input));
    if (signal?.aborted) return view as OperationView<Result>;
    for (const line of view.log.slice(seen?.log.length)) steps.out(escaping`${line}\n`);
    if (!isActive(view)) return view as OperationView<Result>;
    if (view.step) progress(view.step, view.bytes);
    seen = view;
  }
}

/** Prints the operation's steps, and returns it when it has ended in any way. Explains an interrupt. */
export function followOperation<Result>(id: number, context: CommandContext): Promise<OperationView<Result>> {
  return explainingInterrupt(continuesText(id), context.terminal, () => watchOperation<Result>(id, context));
}

/** Returns the result. Throws CliError unless the operation has succeeded. */
export function resultOf<Result>(operation: OperationView<Result>): Result {
  const { state, problem, result } = operation;
  if (state === "succeeded") return result;
  const outcome = state === "cancelled" ? "was cancelled" : "failed";
  throw failure(`${operationTitle(operation)} ${outcome}${problem ? `: ${problem}` : ""}`);
}

/** Redraws the progress line. Without one, prints a line when `text` changes, and now and then while the bytes grow. */
export function progressOf(terminal: Terminal): (text: string, bytes?: number | null) => void {
  let last = { text: "", line: "", at: 0 };
  return (text, bytes) => {
    const line = bytes ? `${text}, ${binarySizeText(bytes)}` : text;
    if (terminal.progress) return terminal.progress(line);
    if (text === last.text && (line === last.line || performance.now() - last.at < lineEveryMs)) return;
    last = { text, line, at: performance.now() };
    terminal.out(escaping`${line}\n`);
  };
}
