/** Adds colour and a progress line to a command's output when it runs on a terminal. */
import { printable } from "../base/printable.ts";
import { withColoredStates } from "./color.ts";
import type { BoardLine, Screen, Terminal } from "./terminal.ts";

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
  const line = new Progress(screen);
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
      ...(screen.hasProgress && screen.hasOutput
        ? { board: (lines: readonly BoardLine[]) => line.showBoard(lines) }
        : {}),
    });
  } finally {
    line.stop();
  }
}

class Progress {
  readonly #screen: Screen;
  readonly #startedAt = performance.now();
  #content: string | readonly BoardLine[] = "";
  #drawn: readonly string[] = [];
  #timer: NodeJS.Timeout | undefined;

  constructor(screen: Screen) {
    this.#screen = screen;
  }

  show(content: string | readonly BoardLine[]): void {
    this.#content = content;
    if (this.#timer) return;
    this.#timer = setInterval(() => this.#draw(), redrawMs).unref();
    this.#draw();
  }

  showBoard(lines: readonly BoardLine[]): void {
    if (lines.length > 0) this.show(lines);
    else this.stop();
  }

  /** The lines return at the next redraw. */
  erase(): void {
    if (this.#drawn.length > 0) this.#screen.writeError(this.#erasure());
    this.#drawn = [];
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.erase();
  }

  /** The cursor is on the last line that was drawn. */
  #erasure(): string {
    return eraseLine + `\x1b[A${eraseLine}`.repeat(Math.max(0, this.#drawn.length - 1));
  }

  #draw(): void {
    const time = `[${Math.floor((performance.now() - this.#startedAt) / 1000)}s]`;
    const { columns, rows } = this.#screen.size?.() ?? {};
    const content = this.#content;
    const texts =
      typeof content === "string" ? [`${time} ${content}`] : boardTexts(content, time, rows || 24);
    const lines = texts.map((text) => cut(printable(text), columns || Number.POSITIVE_INFINITY));
    if (lines.join("\n") === this.#drawn.join("\n")) return;
    // Automatic wrapping is off while drawing, because a wrapped line could not be erased.
    this.#screen.writeError(`${this.#erasure()}\x1b[?7l${lines.join("\r\n")}\x1b[?7h`);
    this.#drawn = lines;
  }
}

/** At most `rows` lines, because those that scroll off the screen could not be erased. */
function boardTexts(lines: readonly BoardLine[], time: string, rows: number): string[] {
  const { done = [], pending = [] } = Object.groupBy(lines, ({ isDone }) => (isDone ? "done" : "pending"));
  const shown = new Set([...pending, ...done].slice(0, rows - 1));
  const hidden = lines.length > shown.size ? `, ${lines.length - shown.size} not shown` : "";
  return [
    ...lines.filter((line) => shown.has(line)).map(({ text }) => text),
    `${time} ${done.length} of ${lines.length} done${hidden}`,
  ];
}

function cut(text: string, columns: number): string {
  return text.length > columns ? `${text.slice(0, Math.max(0, columns - 3))}...` : text;
}
