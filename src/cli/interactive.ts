/** Adds colour and a progress line to a command's output when it runs on a terminal. */
import { printable } from "../base/printable.ts";
import { withColoredStates } from "./color.ts";
import type { Screen, Terminal } from "./terminal.ts";

const redrawMs = 250;
const eraseLine = "\r\x1b[K";

/** Runs `work` with the decorated terminal, and erases the progress line afterwards. */
export async function interactively(
  terminal: Terminal,
  screen: Screen,
  work: (terminal: Terminal) => Promise<number>,
): Promise<number> {
  const { TERM, NO_COLOR } = terminal.environment;
  if (!TERM || TERM === "dumb") return work(terminal);
  const line = new ProgressLine(screen);
  const hasColor = screen.hasOutput && !NO_COLOR;
  try {
    return await work({
      ...terminal,
      out(text) {
        line.erase();
        if (hasColor) terminal.write(Buffer.from(withColoredStates(text)));
        else terminal.out(text);
      },
      complain(...lines) {
        line.erase();
        terminal.complain(...lines);
      },
      secret(prompt) {
        line.stop();
        return terminal.secret(prompt);
      },
      chunks() {
        line.stop();
        return terminal.chunks();
      },
      ...(screen.hasProgress ? { progress: (text: string) => line.show(text) } : {}),
    });
  } finally {
    line.stop();
  }
}

class ProgressLine {
  readonly #screen: Screen;
  readonly #startedAt = performance.now();
  #text = "";
  #drawn = "";
  #timer: NodeJS.Timeout | undefined;

  constructor(screen: Screen) {
    this.#screen = screen;
  }

  show(text: string): void {
    this.#text = text;
    if (this.#timer) return;
    this.#timer = setInterval(() => this.#draw(), redrawMs).unref();
    this.#draw();
  }

  /** The line returns at the next redraw. */
  erase(): void {
    if (this.#drawn) this.#screen.writeError(eraseLine);
    this.#drawn = "";
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.erase();
  }

  #draw(): void {
    const seconds = Math.floor((performance.now() - this.#startedAt) / 1000);
    const text = `[${seconds}s] ${printable(this.#text)}`;
    // Automatic wrapping is off while drawing, because a wrapped line could not be erased.
    if (text !== this.#drawn) this.#screen.writeError(`${eraseLine}\x1b[?7l${text}\x1b[?7h`);
    this.#drawn = text;
  }
}
