/** A program that is left running and answers every line with one line: a question costs no start of a process. */

import type { ChildProcessByStdio } from "node:child_process";
import type { Readable, Writable } from "node:stream";
import { inTime } from "../support/until.ts";
import { killGroup } from "./command.ts";

/** A child process that is spoken to. */
export type Speaker = ChildProcessByStdio<Writable, Readable, null>;

export class Dialogue implements Disposable {
  readonly #child: Speaker;
  readonly #waiting: { resolve(line: string): void; reject(error: Error): void }[] = [];
  #received = "";
  #ended: Error | null = null;

  constructor(child: Speaker) {
    this.#child = child;
    child.stdout.setEncoding("utf8");
    child.stdout.on("data", (text: string) => this.#hear(text));
    child.stdin.on("error", () => undefined);
    child.on("close", (code) => this.#end(new Error(`${child.spawnargs.join(" ")} ended with ${code}`)));
  }

  /** The next line of its output. Rejects if the program ends before. */
  ask(line: string): Promise<string> {
    const reply = new Promise<string>((resolve, reject) => {
      if (this.#ended) return reject(this.#ended);
      this.#waiting.push({ resolve, reject });
      this.#child.stdin.write(`${line}\n`);
    });
    return inTime(`the program replies to ${line}`, reply);
  }

  [Symbol.dispose](): void {
    killGroup(this.#child);
  }

  #hear(text: string): void {
    const lines = (this.#received + text).split("\n");
    this.#received = lines.pop()!;
    for (const line of lines) this.#waiting.shift()?.resolve(line);
  }

  #end(error: Error): void {
    this.#ended = error;
    for (const { reject } of this.#waiting.splice(0)) reject(error);
  }
}
