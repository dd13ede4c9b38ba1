/** Where a command writes and what it knows of its surroundings; tests pass their own. */
export interface Terminal {
  /**
   * Standard output. `text` carries its own line ends. Other control characters are escaped here; a field that could hold a newline must
   * go through `printable` first.
   */
  out(text: string): void;
  /** Standard output, unaltered: keys and values, which need not be text. */
  write(bytes: Uint8Array): void;
  /** Standard output, for a stored file: unaltered into a pipe or a file, escaped like `out` on a terminal. */
  document(content: string): void;
  /** Standard error: lines without their line ends. Control characters are escaped, newlines included. */
  complain(...lines: string[]): void;
  /** Resolves when all output has been written. Streaming commands wait for it, so that a slow reader slows them down. */
  flushed(): Promise<void>;
  /** All of standard input. */
  input(): Promise<string>;
  /** Standard input as it comes. */
  chunks(): AsyncIterable<Uint8Array>;
  /** Asks for something that is not to be shown; null if nobody answers. */
  secret(prompt: string): Promise<string | null>;
  /** Environment variables. */
  readonly environment: Readonly<Record<string, string | undefined>>;
}

/** A front: the words after the name, and the exit code. */
export type Front = (words: readonly string[], terminal: Terminal) => Promise<number>;
