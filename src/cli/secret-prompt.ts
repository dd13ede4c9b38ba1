/** Asks a person for something that must not be seen: on the controlling terminal, so that standard input stays free for data. */
import { closeSync, openSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { ReadStream, WriteStream } from "node:tty";

/** For input and for output. Windows changes a console's mode only through a handle that can both read and write. */
const terminalPaths =
  process.platform === "win32" ? ["\\\\.\\CONIN$", "\\\\.\\CONOUT$"] : ["/dev/tty", "/dev/tty"];
/** Longer than any password that bcrypt takes. */
const lengthMax = 1024;
const signalMaxMs = 10_000;

/**
 * The line that was typed, without showing it; null if there is no terminal. A person who gives up (Ctrl-C, Ctrl-D) ends the program by
 * SIGINT, as at any other prompt: raw mode makes no signal of the key.
 */
export async function askSecret(prompt: string): Promise<string | null> {
  const terminal = openTerminal();
  if (terminal === null) return null;
  const { input, output } = terminal;
  input.setRawMode(true);
  output.write(prompt);
  let line: string | null;
  try {
    line = await typed(input);
  } finally {
    input.setRawMode(false);
    output.write("\n");
    input.destroy();
    output.destroy();
  }
  if (line === null) {
    process.kill(process.pid, "SIGINT");
    // The signal takes a moment to arrive; until then nobody may go on as if there were no terminal.
    await pause(signalMaxMs);
  }
  return line;
}

function openTerminal(): { input: ReadStream; output: WriteStream } | null {
  const opened: number[] = [];
  try {
    for (const path of terminalPaths) opened.push(openSync(path, "r+"));
    return { input: new ReadStream(opened[0]!), output: new WriteStream(opened[1]!) };
  } catch {
    for (const descriptor of opened) closeSync(descriptor);
    return null;
  }
}

function typed(input: ReadStream): Promise<string | null> {
  return new Promise((resolve) => {
    const line = new SecretLine();
    input.on("data", (chunk) => {
      const end = line.type(chunk.toString("utf8"));
      if (end !== undefined) resolve(end);
    });
    input.on("end", () => resolve(null));
    input.on("error", () => resolve(null));
  });
}

/** A line as it is typed in raw mode: what a terminal would do for us otherwise. */
export class SecretLine {
  #characters: string[] = [];

  /** What the line came to once it is over: its text, or null for a person who gave up. Undefined: it goes on. */
  type(text: string): string | null | undefined {
    for (const character of text) {
      if (character === "\r" || character === "\n") return this.#characters.join("");
      if (character === "\x03" || character === "\x04") return null;
      if (character === "\x7f" || character === "\b") this.#characters.pop();
      else if (character === "\x15") this.#characters = [];
      else if (character >= " " && this.#characters.length < lengthMax) this.#characters.push(character);
    }
    return undefined;
  }
}
