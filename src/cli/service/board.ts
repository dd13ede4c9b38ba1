/** The rollouts of a deploy on a terminal: one line per service. */
import { escaping } from "../../base/printable.ts";
import type { BoardLine } from "../terminal.ts";

export class Board {
  readonly #lines = new Map<string, BoardLine>();
  readonly #nameWidth: number;
  readonly #draw: (lines: readonly BoardLine[]) => void;

  constructor(names: readonly string[], draw: (lines: readonly BoardLine[]) => void) {
    this.#nameWidth = Math.max(0, ...names.map(({ length }) => length));
    this.#draw = draw;
  }

  set(name: string, text: string, isDone = false): void {
    this.#lines.set(name, { text: `${name.padEnd(this.#nameWidth)}  ${text}`, isDone });
    this.#draw([...this.#lines.values()]);
  }

  /** Erases the board. Returns all its lines uncut, to stay on the screen. */
  close(): string {
    this.#draw([]);
    return [...this.#lines.values()].map(({ text }) => escaping`${text}\n`).join("");
  }
}
