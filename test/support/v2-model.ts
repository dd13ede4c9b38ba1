/**
 * The v2 tree as etcd.md 14.4 and docs/reference/keyspace.md tell it, naively: maps that are searched from end to end, and a list of all events as
 * texts (v2-world.ts). Paths are ASCII, so names and paths are the same.
 */
import type { TextChange } from "./v2-world.ts";

interface File {
  readonly value: string;
  readonly created: number;
  readonly modified: number;
  readonly until: number | null;
  /** Hangs on the lease of v3. */
  readonly leased: boolean;
}

interface Made {
  readonly index: number;
  readonly until: number | null;
}

export interface ModelEvent {
  readonly index: number;
  readonly text: string;
}

class Refusal extends Error {}

const elements = /^(\/[^/]+)+$/;

export class V2Model {
  readonly keys = new Map<string, File>();
  readonly made = new Map<string, Made>();
  readonly events: ModelEvent[] = [];
  /** Changes by v3 of a key at a made directory: what a watcher sees of them depends on when it looks. */
  readonly doubtful = new Set<number>();
  index = 1;
  revision = 1;
  readonly #wallMs: number;

  constructor(wallMs: number) {
    this.#wallMs = wallMs;
  }

  change(change: TextChange): string {
    try {
      return this.#change(change);
    } catch (error) {
      if (error instanceof Refusal) return `${error.message} (${this.index})`;
      throw error;
    }
  }

  get(path: string, recursive: boolean): string {
    if (!this.#isDirectory(path)) {
      const at = this.#missing(path);
      return at === null ? this.#fileText(path) : `${at} (${this.index})`;
    }
    return `${this.#directoryText(path)} ${this.#nodes(path, recursive)}`;
  }

  /** All changes of one entry of v3: puts, or deletions in order of their keys; `expired` by the end of a lease. */
  v3(changes: readonly { key: string; value: string | null; leased?: boolean }[], expired = false): void {
    const done = changes.filter(({ key, value }) => value !== null || this.keys.has(key));
    if (done.length === 0) return;
    const events: [string, ModelEvent][] = [];
    for (const { key, value, leased = false } of done) {
      const index = isPath(key) ? ++this.index : 0;
      const before = this.keys.has(key) ? ` was ${this.#fileText(key)}` : "";
      const created = this.keys.get(key)?.created ?? 0;
      if (value === null) this.keys.delete(key);
      else this.keys.set(key, { value, created: index, modified: index, until: null, leased });
      const action = expired ? "expire" : "delete";
      const text = value === null ? `${action} ${key} @${created}/${index}` : `set ${this.#fileText(key)}`;
      if (index > 0) events.push([key, { index, text: text + before }]);
    }
    for (const [key, event] of events) {
      if (this.made.has(key)) this.doubtful.add(event.index);
      if (![...this.keys.keys()].some((each) => isPath(each) && each.startsWith(`${key}/`)) || expired)
        this.events.push(event);
    }
    this.#revised();
  }

  /** A directory's time is over. */
  expire(path: string): void {
    this.#remove(path, "expire");
  }

  #change(change: TextChange): string {
    const { operation, path, value, refresh, recursive } = change;
    if (path === "/" && operation !== "create-in-order") throw new Refusal("107 /");
    const isDirectory = this.#isDirectory(path);
    const missing = isDirectory ? null : this.#missing(path);
    const file = this.keys.get(path);
    switch (operation) {
      case "set":
        if (isDirectory) throw new Refusal(`102 ${path}`);
        if (missing !== null && (refresh || missing.startsWith("104"))) throw new Refusal(missing);
        return this.#write(change, "set", 0);
      case "create":
        if (missing === null) throw new Refusal(`105 ${path}`);
        if (missing.startsWith("104")) throw new Refusal(missing);
        return this.#write(change, "create", 0);
      case "create-in-order": {
        const name = `${path === "/" ? "" : path}/${String(this.index + 1).padStart(20, "0")}`;
        return this.#change({ ...change, operation: "create", path: name });
      }
      case "update":
        if (missing !== null) throw new Refusal(missing);
        if (!isDirectory) return this.#write({ ...change, isDirectory: false }, "update", file!.created);
        if (value !== "") throw new Refusal(`102 ${path}`);
        return this.#updateDirectory(change);
      case "compare-and-swap":
        this.#compare(change, isDirectory, missing);
        return this.#write({ ...change, isDirectory: false }, "compareAndSwap", file!.created);
      case "compare-and-delete":
        this.#compare(change, isDirectory, missing);
        return this.#deleteFile(path, "compareAndDelete");
      case "delete": {
        if (missing !== null) throw new Refusal(missing);
        if (!isDirectory) return this.#deleteFile(path, "delete");
        if (!recursive && !change.isDirectory) throw new Refusal(`102 ${path}`);
        const isEmpty = !this.keys.has(path) && this.#below(path).length === 0;
        if (!recursive && !isEmpty) throw new Refusal(`108 ${path}`);
        return this.#remove(path, "delete");
      }
    }
  }

  #compare(change: TextChange, isDirectory: boolean, missing: string | null): void {
    if (missing !== null) throw new Refusal(missing);
    if (isDirectory) throw new Refusal(`102 ${change.path}`);
    const { value, modified } = this.keys.get(change.path)!;
    const { previousValue, previousIndex } = change;
    const causes: string[] = [];
    if (previousValue !== null && previousValue !== value) causes.push(`[${previousValue} != ${value}]`);
    if (previousIndex > 0 && previousIndex !== modified) causes.push(`[${previousIndex} != ${modified}]`);
    if (causes.length > 0) throw new Refusal(`101 ${causes.join(" ")}`);
  }

  #write(change: TextChange, action: string, createdIndex: number): string {
    const { path, isDirectory, refresh } = change;
    const index = ++this.index;
    const file = this.keys.get(path);
    const before = file ? ` was ${this.#fileText(path)}` : "";
    const parents = [...path.matchAll(/\//g)].map((slash) => path.slice(0, slash.index)).slice(1);
    const missing = parents.filter((parent) => !this.#isDirectory(parent));
    for (const parent of missing) this.made.set(parent, { index, until: null });
    const until = this.#until(change);
    if (isDirectory) {
      this.made.set(path, { index, until });
      if (this.keys.delete(path)) this.#revised();
      return this.#tell(`${action} ${this.#directoryText(path)}${before}`);
    }
    const value = refresh && file ? file.value : change.value;
    this.keys.set(path, { value, created: createdIndex || index, modified: index, until, leased: false });
    this.#revised();
    const text = `${action} ${this.#fileText(path)}${before}`;
    return refresh && file ? text : this.#tell(text);
  }

  #updateDirectory(change: TextChange): string {
    const { path } = change;
    const before = this.#directoryText(path);
    const { index } = this.#directory(path);
    this.made.set(path, { index, until: this.#until(change) });
    const node = this.#directoryText(path).replace(/@(\d+)\/\d+/, `@$1/${++this.index}`);
    const text = `update ${node} was ${before}`;
    return change.refresh ? text : this.#tell(text);
  }

  #deleteFile(path: string, action: string): string {
    const before = this.#fileText(path);
    const { created } = this.keys.get(path)!;
    this.keys.delete(path);
    const index = ++this.index;
    this.#revised();
    return this.#tell(`${action} ${path} @${created}/${index} was ${before}`);
  }

  #remove(path: string, action: string): string {
    const { index } = this.#directory(path);
    const before = this.#directoryText(path);
    const keys = [path, ...this.#below(path)].filter((each) => this.keys.delete(each));
    for (const each of [path, ...this.#below(path)]) this.made.delete(each);
    const text = `${action} ${path}/ @${index}/${++this.index} was ${before}`;
    if (keys.length > 0) this.#revised();
    return this.#tell(text);
  }

  #tell(text: string): string {
    this.events.push({ index: this.index, text });
    return text;
  }

  /** One more revision; v2's index is never below it. */
  #revised(): void {
    this.index = Math.max(this.index, ++this.revision);
  }

  #until({ ttlSeconds }: TextChange): number | null {
    return ttlSeconds === null ? null : this.#wallMs + ttlSeconds * 1000;
  }

  #below(path: string): string[] {
    const start = path === "/" ? "/" : `${path}/`;
    const all = [...this.keys.keys(), ...this.made.keys()];
    return [...new Set(all)].filter((each) => isPath(each) && each.startsWith(start)).sort();
  }

  #isDirectory(path: string): boolean {
    return path === "/" || this.made.has(path) || this.#below(path).length > 0;
  }

  /** One that only has children is as old as the first of them. */
  #directory(path: string): Made {
    const known = this.made.get(path);
    if (known) return known;
    if (path === "/") return { index: 0, until: null };
    const first = this.#below(path)[0]!;
    return { index: this.made.get(first)?.index ?? this.keys.get(first)!.created, until: null };
  }

  /** What is in the way to a path, or null if it is there. */
  #missing(path: string): string | null {
    for (let at = path.indexOf("/", 1); at > 0; at = path.indexOf("/", at + 1)) {
      const parent = path.slice(0, at);
      if (this.#isDirectory(parent)) continue;
      return this.keys.has(parent) ? `104 ${parent}` : `100 ${parent}`;
    }
    return this.keys.has(path) ? null : `100 ${path}`;
  }

  #fileText(path: string): string {
    const { value, created, modified, until } = this.keys.get(path)!;
    return `${path}=${value} @${created}/${modified}${until === null ? "" : ` until ${until}`}`;
  }

  #directoryText(path: string): string {
    const { index, until } = this.#directory(path);
    return `${path === "/" ? "/" : `${path}/`} @${index}/${index}${until === null ? "" : ` until ${until}`}`;
  }

  #nodes(path: string, recursive: boolean): string {
    const from = path === "/" ? 1 : path.length + 1;
    const children = new Set(this.#below(path).map((each) => each.slice(0, `${each}/`.indexOf("/", from))));
    const texts = [...children]
      .filter((each) => each[from] !== "_")
      .sort()
      .map((each) => {
        if (!this.#isDirectory(each)) return this.#fileText(each);
        return recursive ? this.get(each, true) : this.#directoryText(each);
      });
    return `[${texts.join(", ")}]`;
  }
}

function isPath(key: string): boolean {
  return elements.test(key);
}
