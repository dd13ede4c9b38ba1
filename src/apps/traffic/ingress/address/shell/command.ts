/** Runs the address command whenever its arguments change, and repeats it, because a former leader's call can take effect late. */
import { isDeepStrictEqual } from "node:util";
import { backoffMs } from "../../../../../base/backoff.ts";
import { utf8 } from "../../../../../base/bytes.ts";
import type { Clock, Logger } from "../../../../../base/ports.ts";
import { TaskLoop } from "../../../../../base/task-loop.ts";
import type { Secrets } from "../../../../replicas/secrets/shell/store.ts";
import type { AddressSettings } from "../../../../spec/model/ingress.ts";
import { runOperatorCommand } from "../../../certificates/shell/operator-command.ts";

export interface CommandCall {
  readonly settings: AddressSettings;
  /** The holder, and then the healthy hosts. */
  readonly args: readonly string[];
}

/** Resolves with the problem, if it failed. Rejects with AgentError. */
export type RunCommand = (call: CommandCall, signal: AbortSignal) => Promise<string | undefined>;

interface Modules {
  readonly runCommand: RunCommand;
  readonly report: (problem: string | undefined) => Promise<void>;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

const repeatMs = { first: 15_000, max: 60_000 } as const;
const retryMs = { first: 2000, max: 30_000 } as const;
const timeoutMs = 30_000;

export class AddressCommand {
  readonly #modules: Modules;
  readonly #loop: TaskLoop;
  #call: CommandCall | null = null;
  #running: AbortController | null = null;
  /** Since the call last changed. */
  #runs = 0;

  constructor(modules: Modules) {
    this.#modules = modules;
    this.#loop = new TaskLoop({ action: "run the address command", step: () => this.#run() }, modules);
    modules.signal.addEventListener("abort", () => this.#running?.abort());
  }

  set(call: CommandCall | null): void {
    if (isDeepStrictEqual(call, this.#call)) return;
    // A call that hangs must not delay a failover.
    if (call?.args[0] !== this.#call?.args[0] || !isDeepStrictEqual(call?.settings, this.#call?.settings))
      this.#running?.abort();
    this.#call = call;
    this.#runs = 0;
    this.#loop.wake();
  }

  async #run(): Promise<number> {
    if (!this.#call) return Number.POSITIVE_INFINITY;
    this.#running = new AbortController();
    const { signal } = this.#running;
    const runs = ++this.#runs;
    const problem = await this.#modules.runCommand(this.#call, signal).catch((error: unknown) => {
      if (!signal.aborted) throw error;
      return undefined;
    });
    if (!signal.aborted) await this.#modules.report(problem);
    return backoffMs(problem ? retryMs : repeatMs, runs);
  }
}

/** Removes the `export`, quotes and trailing comments of a .env file. Nothing is interpolated or unescaped. */
function plainLines(text: string): string {
  const lines = text.split(/[\r\n]/).map((line) => {
    const [, name, value = ""] = /^(?:export\s+)?(\w+)=(.*)$/.exec(line.trim()) ?? [];
    const quoted = /^(["'])(.*?)\1(?:\s+#.*)?$/.exec(value)?.[2];
    return name ? `${name}=${quoted ?? value.replace(/\s#.*/, "")}` : line;
  });
  return lines.join("\n");
}

export function commandRunner(
  secrets: Pick<Secrets, "currentVersions" | "read">,
  logger: Logger,
): RunCommand {
  return async ({ settings: { address = "", addressCommand, addressSecret: name }, args }, signal) => {
    const version = name && (await secrets.currentVersions([name])).get(name);
    if (name && !version)
      return `the secret ${name} of --address-secret does not exist; create it with agent secret create ${name}`;
    const lines = name && version ? utf8.decode(await secrets.read(name, version)) : "";
    const variables = `${plainLines(lines)}\nARGOSY_ADDRESS=${address}`;
    const subject = args[0]!.split("=")[0]!;
    return runOperatorCommand(
      { kind: "address", command: addressCommand!, args, subject, variables, timeoutMs, signal },
      logger,
    );
  };
}
