/** Histories written by hand: moments are plain numbers, which serve as order and as milliseconds. */
import { defaultFacts, type History, type Law, type RunFacts } from "../../checker/history.ts";
import type { Call, Moment, Operation, Pair, Reply } from "../../checker/operation.ts";
import type { WatchEvent, WatchLog, WatchNote } from "../../checker/watch-log.ts";

type Note = WatchNote extends infer Each ? (Each extends unknown ? Omit<Each, "at"> : never) : never;

export class HistoryBuilder {
  readonly #operations: Operation[] = [];
  readonly #watches: WatchLog[] = [];
  readonly #facts: RunFacts;

  constructor(facts: Partial<RunFacts> & { laws?: readonly Law[] } = {}) {
    this.#facts = { ...defaultFacts, prefix: "", ...facts };
  }

  /** An acknowledged operation of `client`, from `begin` to `finish`. */
  ok(client: string, [begin, finish]: [number, number], call: Call, revision: number, reply: Reply): this {
    return this.#add(client, [begin, finish], call, { result: "ok", revision, reply });
  }

  unknown(client: string, [begin, finish]: [number, number], call: Call): this {
    return this.#add(client, [begin, finish], call, { result: "unknown", code: "timeout" });
  }

  refused(client: string, span: [number, number], call: Call, code: string): this {
    return this.#add(client, span, call, { result: "refused", code });
  }

  /** A watcher of everything, or of `[key, end)`; each note has the moment at which it came. */
  watch(notes: ReadonlyArray<[at: number, note: Note]>, key = "\0", end = "\0"): this {
    const stamped = notes.map(([at, note]) => ({ ...note, at: moment(at) }) as WatchNote);
    this.#watches.push({ client: "watcher", key, end, notes: stamped });
    return this;
  }

  done(): History {
    return { facts: this.#facts, operations: this.#operations, watches: this.#watches };
  }

  #add(client: string, [begin, finish]: [number, number], call: Call, end: Operation["end"]): this {
    const id = this.#operations.length;
    this.#operations.push({ id, client, call, begin: moment(begin), finish: moment(finish), end });
    return this;
  }
}

export function moment(at: number): Moment {
  return { order: at, ms: at };
}

export function get(key: string, end = ""): Call {
  return { type: "range", key, end };
}

export function put(key: string, value: string, lease?: string): Call {
  return { type: "put", key, value, lease };
}

export function remove(key: string, end = ""): Call {
  return { type: "delete", key, end };
}

export function pair(key: string, value: string, mod: number, more: Partial<Pair> = {}): Pair {
  return { key, value, create: mod, mod, version: 1, lease: "", ...more };
}

/** The answer to a read. */
export function found(...pairs: Pair[]): Reply {
  return { type: "range", pairs };
}

export const written: Reply = { type: "put" };

export function putEvent(of: Pair, previous?: Pair | null): WatchEvent {
  return { type: "put", pair: of, previous };
}

export function deleteEvent(key: string, mod: number): WatchEvent {
  return { type: "delete", pair: pair(key, "", mod, { create: 0, version: 0 }) };
}
