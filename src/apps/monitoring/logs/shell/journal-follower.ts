/** One run of `journalctl --follow`, whose output waits in memory until it is taken. */
import type { Commands } from "../../../../host/command/commands.ts";

export interface FollowerOptions {
  readonly flags: readonly string[];
  /** With more output waiting, the run ends. */
  readonly charactersMax: number;
  readonly signal: AbortSignal;
}

export class JournalFollower {
  readonly #ended = new AbortController();
  #output = "";

  /** Never rejects. A run that cannot start has ended. */
  async start(
    { flags, charactersMax, signal }: FollowerOptions,
    commands: Pick<Commands, "start">,
  ): Promise<void> {
    const stop = (): void => this.stop();
    signal.addEventListener("abort", stop, { signal: this.#ended.signal });
    const program = await commands
      .start("journalctl", ["--follow", ...flags], { signal: this.#ended.signal })
      .catch(stop);
    if (signal.aborted) stop();
    void program?.ended.then(stop);
    program?.stdout.setEncoding("utf8").on("data", (text: string) => {
      if (this.#output.length > charactersMax) stop();
      else this.#output += text;
    });
  }

  /** The complete entries since the previous call, newest first. Null if the run has ended. */
  take(): string | null {
    if (this.#ended.signal.aborted) return null;
    const entries = this.#output.split("\n");
    this.#output = entries.pop()!;
    return [...entries.reverse(), ""].join("\n");
  }

  stop(): void {
    this.#ended.abort();
  }
}
