/**
 * Runs the commands of the extension backend (flannel.md 4.7), one after the other in the order of events, by a shell. A command that fails is told in
 * the log and not repeated, as flannel has it: nobody knows what half of it has done.
 */
import { isDeepStrictEqual } from "node:util";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/ports.ts";
import { SerialQueue } from "../../base/serial-queue.ts";
import type { Commands } from "../../host/command/commands.ts";
import type { Hook } from "../core/kernel-state.ts";

/** A command that takes longer is killed. */
const timeoutMs = 60_000;
const path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

export class Hooks {
  readonly #modules: { readonly commands: Commands; readonly logger: Logger };
  #set: Hook[] = [];
  readonly #queue = new SerialQueue();
  #closed = false;

  constructor(modules: { readonly commands: Commands; readonly logger: Logger }) {
    this.#modules = modules;
  }

  /** Those that are set, whose commands have run or will. */
  get list(): readonly Hook[] {
    return this.#set;
  }

  set(hook: Hook): void {
    this.#set.push(hook);
    this.#enqueue(hook.whenSet, hook, { isRepeated: true });
  }

  delete(hook: Hook): void {
    this.#set = this.#set.filter((other) => !isDeepStrictEqual(other, hook));
    this.#enqueue(hook.whenDeleted, hook, { isRepeated: false });
  }

  /** Runs a command that is about no lease, and gives what it prints. Rejects with CommandError. */
  async output(command: string): Promise<string> {
    const { status, output, errors } = await this.#modules.commands.run("sh", ["-c", command], {
      environment: { PATH: path },
      timeoutMs,
    });
    if (status !== 0)
      this.#modules.logger.warn({ command, status, errors }, "extension backend command failed");
    return output + errors;
  }

  /** Resolves when the command under way has ended. Those for new leases behind it may be a thousand: they run when the agent starts again. */
  close(): Promise<void> {
    this.#closed = true;
    return this.#queue.settled();
  }

  #enqueue(
    command: string | null,
    { environment, input }: Hook,
    { isRepeated }: { isRepeated: boolean },
  ): void {
    if (command === null) return;
    const { commands, logger } = this.#modules;
    const options = { environment: { PATH: path, ...environment }, input, timeoutMs };
    void this.#queue.run(async () => {
      if (this.#closed && isRepeated) return;
      try {
        const { status, errors } = await commands.run("sh", ["-c", command], options);
        if (status !== 0) logger.warn({ command, status, errors }, "extension backend command failed");
      } catch (error) {
        logger.warn({ command, problem: messageOf(error) }, "extension backend command failed");
      }
    });
  }
}
