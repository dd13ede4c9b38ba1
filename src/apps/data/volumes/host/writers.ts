/** One writer per key. A new one ends the previous one, whose caller has given up on it without this host having noticed. */
import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { Call } from "./respond.ts";

export class Writers {
  readonly #running = new Map<
    string,
    { readonly abort: AbortController; readonly ended: Promise<unknown> }
  >();

  /** `problem` is the error of the previous writer. */
  run(
    key: string,
    problem: string,
    call: Call,
    work: (call: Call) => Promise<undefined>,
  ): Promise<undefined> {
    const abort = new AbortController();
    const signal = AbortSignal.any([call.signal, abort.signal]);
    const result = this.end(key, problem).then(() => work({ ...call, signal }));
    const forget = (): boolean => this.#running.get(key)?.abort === abort && this.#running.delete(key);
    this.#running.set(key, { abort, ended: result.then(forget, forget) });
    return result;
  }

  async end(key: string, problem: string): Promise<void> {
    const previous = this.#running.get(key);
    previous?.abort.abort(conflict(problem));
    await previous?.ended;
  }
}
