/** Errors in service files. Reading continues after one, so that a single run lists everything that has to change. */
import { AgentError } from "../../base/errors.ts";
import { nearest } from "../../base/nearest.ts";

export interface Position {
  readonly file: string;
  /** Null for the file as a whole. */
  readonly line: number | null;
}

/** Where a setting was written, and its name there, such as `HealthyFor=` or `deploy.replicas`. */
export interface Origin extends Position {
  readonly key: string;
}

export class ServiceFileError extends AgentError<{ code: "services.file"; problems: readonly string[] }> {
  override readonly name = "ServiceFileError";

  constructor(problems: readonly string[]) {
    super(problems.join("\n"), { code: "services.file", problems });
  }
}

/** A value that cannot be used. `Problems.attempt` adds the position and the key. */
class BadValue extends Error {}

export function reject(problem: string): never {
  throw new BadValue(problem);
}

/** The problem that `read` rejects, if any. */
export function rejectionOf(read: () => void): string | undefined {
  try {
    read();
    return undefined;
  } catch (error) {
    if (error instanceof BadValue) return error.message;
    throw error;
  }
}

export function located({ file, line }: Position, problem: string): string {
  return `${file}${line === null ? "" : `, line ${line}`}: ${problem}`;
}

export function fileError(position: Position, problem: string): ServiceFileError {
  return new ServiceFileError([located(position, problem)]);
}

const problemsMax = 100;

export class Problems {
  readonly #found = new Map<string, Position>();
  readonly #notes = new Set<string>();
  readonly #ignored = new Set<string>();
  readonly #unset = new Set<string>();
  /** The key that asks for an encrypted network. It is a problem unless the cluster's overlay is encrypted. */
  needsEncryption: Origin | undefined;

  /** What does not stop the deploy, each starting with `note:` or `warning:`. */
  get notes(): string[] {
    const summary = (label: string, names: Set<string>): string[] =>
      names.size > 0 ? [`${label}: ${[...names].join(", ")}`] : [];
    return [
      ...summary("warning: these variables are not set, and count as empty", this.#unset),
      ...this.#notes,
      ...summary("note: these keys have no effect here", this.#ignored),
    ];
  }

  note(text: string): void {
    this.#notes.add(`note: ${text}`);
  }

  warn(origin: Origin, text: string): void {
    this.#notes.add(`warning: ${located(origin, `${origin.key.replace(/=$/, "")}: ${text}`)}`);
  }

  ignore(key: string): void {
    this.#ignored.add(key);
  }

  unset(variable: string): void {
    this.#unset.add(variable);
  }

  add(position: Position, problem: string): void {
    this.#found.set(located(position, problem), position);
    if (this.#found.size >= problemsMax) this.throwIfAny();
  }

  /** Records what `read` rejects, and the problems of other files that it reads. */
  attempt(origin: Origin, read: () => void): void {
    try {
      read();
    } catch (error) {
      if (error instanceof BadValue) this.add(origin, `${origin.key.replace(/=$/, "")}: ${error.message}`);
      else if (error instanceof ServiceFileError)
        for (const problem of error.detail.problems) this.#found.set(problem, origin);
      else throw error;
    }
  }

  throwIfAny(): void {
    const sorted = [...this.#found].sort(
      ([, a], [, b]) => a.file.localeCompare(b.file) || (a.line ?? 0) - (b.line ?? 0),
    );
    // An empty variable is often the cause.
    const hint = this.notes.slice(0, Math.min(1, this.#unset.size));
    if (sorted.length > 0) throw new ServiceFileError([...sorted.map(([problem]) => problem), ...hint]);
  }
}

/** `; did you mean X?`, or nothing if no known name is near. */
export function suggestion(name: string, known: readonly string[]): string {
  const lower = known.map((each) => each.toLowerCase());
  const near = nearest(name.slice(0, 64).toLowerCase(), lower);
  // A name that is longer by several letters, such as UserNS beside User, is another key and not a misspelling.
  return near === undefined || name.length > near.length + 1
    ? ""
    : `; did you mean ${known[lower.indexOf(near)]}?`;
}

/** A table's entry for a key from a file, which may be `constructor`. */
export function entryOf<T>(table: Readonly<Record<string, T>>, key: string): T | undefined {
  return Object.hasOwn(table, key) ? table[key] : undefined;
}
