/** Errors in service files. Reading continues after one, so that a single run lists everything that has to change. */
import { AgentError } from "../../../base/errors.ts";
import { nearest } from "../../../base/nearest.ts";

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

/** Ends the reading of all files. */
class LimitError extends ServiceFileError {}

/** For one deploy. Each use counts, because aliases, variables, ranges and references let a small file repeat a large value. */
const budgets = {
  characters: 16_000_000,
  values: 1_000_000,
  "list entries": 100_000,
  "references to files": 5000,
  "bytes of mounted files": 256_000_000,
  "routes in labels": 2000,
} as const;

const problemsMax = 100;
const passwordsMax = 1000;
/** Shorter values also occur in ordinary words. */
const passwordLengthMin = 6;

export class Problems {
  readonly #found = new Map<string, Position>();
  readonly #notes = new Set<string>();
  readonly #ignored = new Set<string>();
  readonly #unset = new Set<string>();
  readonly #spent = new Map<string, number>();
  /** By the name of the variable. */
  readonly #passwords = new Map<string, string>();
  /** For a variable that an env file builds from one that is not set, the name of that one. */
  readonly incomplete: Map<string, string> = new Map();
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
    this.#notes.add(
      `warning: ${located(origin, `${origin.key.replace(/=$/, "")}: ${this.concealed(text)}`)}`,
    );
  }

  ignore(key: string): void {
    this.#ignored.add(key);
  }

  unset(variable: string): void {
    this.#unset.add(variable);
  }

  /** True if a file uses it without a default. */
  isUnset(variable: string): boolean {
    return this.#unset.has(variable);
  }

  spend(position: Position, kind: keyof typeof budgets, amount = 1): void {
    const total = (this.#spent.get(kind) ?? 0) + amount;
    this.#spent.set(kind, total);
    if (total > budgets[kind])
      throw new LimitError([
        located(
          position,
          `the files expand to more than ${budgets[kind]} ${kind}; repeat less, or deploy them in parts`,
        ),
      ]);
  }

  /** Keeps the value of a variable out of messages if it may be a password. */
  noteVariable(name: string, value = ""): void {
    const isSecret =
      /pass|_pwd?$|secret|token|key|auth|cred|hash|users|dsn/i.test(name) &&
      !/_(file|path|dir|port|host|domain)$/i.test(name);
    if (
      this.#passwords.size < passwordsMax &&
      value.length >= passwordLengthMin &&
      (isSecret || /^[\w+]{1,32}:\/\/[^/]{1,512}@/.test(value))
    )
      this.#passwords.set(name, value);
  }

  /** Also replaces the start of a password, because messages shorten what they quote. */
  concealed(message: string): string {
    let text = message;
    for (const [name, value] of this.#passwords)
      for (const form of [value, JSON.stringify(value).slice(1, -1)]) {
        const start = text.lastIndexOf(form.slice(0, passwordLengthMin));
        if (start < 0) continue;
        const shortened = text.slice(start).replace(/"$/, "");
        text = text.replaceAll(
          shortened && form.startsWith(shortened) ? shortened : form,
          () => `\${${name}}`,
        );
      }
    return text;
  }

  add(position: Position, problem: string): void {
    this.#found.set(located(position, problem), position);
    if (this.#found.size >= problemsMax) throw new LimitError(this.#messages());
  }

  /** Records what `read` rejects, and the problems of other files that it reads. */
  attempt(origin: Origin, read: () => void): void {
    try {
      read();
    } catch (error) {
      if (error instanceof BadValue)
        this.add(origin, `${origin.key.replace(/=$/, "")}: ${this.concealed(error.message)}`);
      else if (error instanceof ServiceFileError && !(error instanceof LimitError))
        for (const problem of error.detail.problems) this.#found.set(problem, origin);
      else throw error;
    }
  }

  throwIfAny(): void {
    if (this.#found.size > 0) throw new ServiceFileError(this.#messages());
  }

  #messages(): string[] {
    const sorted = [...this.#found].sort(
      ([, a], [, b]) => a.file.localeCompare(b.file) || (a.line ?? 0) - (b.line ?? 0),
    );
    // An empty variable is often the cause.
    const hint = this.notes.slice(0, Math.min(1, this.#unset.size));
    return [...sorted.map(([problem]) => problem), ...hint];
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
