/**
 * Lists that clients read page by page (fleet.md 1.4). A token names only a page, so the list it belongs to is kept for the connection
 * that asked for the first one: what is created or destroyed meanwhile neither shifts nor hides an entry.
 */
import { type Page, pageOf } from "./page.ts";

/** Connections that read lists of several pages at the same time; of more, the oldest get later pages from a fresh list. */
const readersMax = 64;

/** A connection. */
interface Reader {
  readonly destroyed?: boolean;
}

interface Held {
  readonly what: string;
  readonly items: readonly unknown[];
}

export class Listings {
  readonly #held = new Map<Reader, Held>();

  /** The page that `token` asks for of the list `what`, which `read` makes. `reader` is the connection. */
  async page<Item>(
    reader: Reader,
    what: string,
    token: unknown,
    read: () => Promise<readonly Item[]>,
  ): Promise<Page<Item>> {
    // A bad token is told of whether or not there is a list.
    const probe = pageOf([], token);
    if ("problem" in probe) return probe;
    const held = this.#held.get(reader);
    const isFirst = token === undefined || token === "";
    const items = !isFirst && held?.what === what ? (held.items as readonly Item[]) : await read();
    const page = pageOf(items, token);
    this.#held.delete(reader);
    if ("items" in page && page.next !== undefined) this.#hold(reader, { what, items });
    return page;
  }

  #hold(reader: Reader, held: Held): void {
    // Many read only the first page, and a list may be of all that runs in the cluster.
    for (const other of this.#held.keys()) if (other.destroyed) this.#held.delete(other);
    this.#held.set(reader, held);
    if (this.#held.size <= readersMax) return;
    const [oldest] = this.#held.keys();
    this.#held.delete(oldest!);
  }
}
