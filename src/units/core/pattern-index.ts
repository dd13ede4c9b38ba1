/**
 * Which names match which patterns, kept while both come and go. Nearly all patterns begin with what they are about, so both are
 * filed under that, and a new one meets few others:
 *
 *     hello.service     the very name       hello.service
 *     web@*.service     web@                all instances of web@
 *     *  or  w[ae]b*    the rest            every name
 */
import { globMatches } from "./glob.ts";
import { MultiMap } from "./multi-map.ts";

const rest = "";

export class PatternIndex {
  /** How many users each pattern has. */
  readonly #users = new Map<string, number>();
  readonly #patterns = new MultiMap<string>();
  readonly #names = new MultiMap<string>();

  /** Patterns that match the name, which is in the index from now on. */
  addName(name: string): string[] {
    for (const drawer of stemsOf(name)) this.#names.add(drawer, name);
    return [`=${name}`, ...stemsOf(name)].flatMap((drawer) =>
      [...this.#patterns.get(drawer)].filter((pattern) => globMatches(pattern, name)),
    );
  }

  removeName(name: string): void {
    for (const drawer of stemsOf(name)) this.#names.delete(drawer, name);
  }

  /** Names that match, if this is the pattern's first user; empty otherwise. */
  addPattern(pattern: string): string[] {
    const users = this.#users.get(pattern) ?? 0;
    this.#users.set(pattern, users + 1);
    if (users > 0) return [];
    this.#patterns.add(drawerOfPattern(pattern), pattern);
    return this.#matching(pattern);
  }

  /** Names that match, if this was the pattern's last user; empty otherwise. */
  removePattern(pattern: string): string[] {
    const users = this.#users.get(pattern)! - 1;
    this.#users.set(pattern, users);
    if (users > 0) return [];
    this.#users.delete(pattern);
    this.#patterns.delete(drawerOfPattern(pattern), pattern);
    return this.#matching(pattern);
  }

  #matching(pattern: string): string[] {
    const drawer = drawerOfPattern(pattern);
    if (drawer.startsWith("=")) return this.#names.get(rest).has(pattern) ? [pattern] : [];
    return [...this.#names.get(drawer)].filter((name) => globMatches(pattern, name));
  }
}

function stemsOf(name: string): string[] {
  const at = name.indexOf("@");
  return at < 0 ? [rest] : [name.slice(0, at + 1), rest];
}

function drawerOfPattern(pattern: string): string {
  const special = pattern.search(/[*?[\\]/);
  if (special < 0) return `=${pattern}`;
  const at = pattern.indexOf("@");
  return at >= 0 && at < special ? pattern.slice(0, at + 1) : rest;
}
