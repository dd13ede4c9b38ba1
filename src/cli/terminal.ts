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
  /** For a command whose exit code says whether a change has succeeded: it goes on when the reader of its output leaves. */
  outlastReader?(): void;
  /** Makes standard output durable if it is a file. */
  sync?(): Promise<void>;
  /** All of standard input, without a byte order mark. */
  input(): Promise<string>;
  /** Standard input as it comes. */
  chunks(): AsyncIterable<Uint8Array>;
  /** Asks for something that is not to be shown; null if nobody answers. */
  secret(prompt: string): Promise<string | null>;
  /** Replaces the progress line. Present only where one can be drawn (interactive.ts). */
  progress?(text: string): void;
  /** Replaces the progress line with several; none erases them. Present only if standard output is that terminal too. */
  board?(lines: readonly BoardLine[]): void;
  /** Null if neither standard output nor standard error is a terminal. */
  screen?(): Promise<Screen | null>;
  /** Environment variables. */
  readonly environment: Readonly<Record<string, string | undefined>>;
}

export interface BoardLine {
  readonly text: string;
  /** Such lines are the first to be left out on a short terminal. */
  readonly isDone: boolean;
}

/** The terminal device that a command runs on. */
export interface Screen {
  /** Standard output is a terminal. */
  readonly hasOutput: boolean;
  /** Standard error is a terminal, and standard output is not a pipe, whose reader may be printing to the same terminal. */
  readonly hasProgress: boolean;
  /** Of standard error, now. 0 if the terminal does not report it. */
  size?(): { readonly columns: number; readonly rows: number };
  /** Standard error, unaltered. */
  writeError(text: string): void;
}

/** A front: the words after the name, and the exit code. */
export type Front = (words: readonly string[], terminal: Terminal) => Promise<number>;
