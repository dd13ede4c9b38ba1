/**
 * A revision of very many changes for watchers that are behind: all who wait before it, on whatever stream, are served together and in
 * slices, as those who are up to date are (offer.ts). It is read and encoded once for them.
 *
 * Catching up leaves them alone meanwhile. Whose stream is waiting at his turn stays before the revision, for another offer.
 */
import { Offer } from "./offer.ts";
import type { RevisionEvents } from "./revision-events.ts";
import type { Stream } from "./stream.ts";
import type { Watcher } from "./watcher.ts";
import { WatcherGroups } from "./watcher-groups.ts";

export class LateOffer {
  readonly #offer: Offer;
  readonly #watchers = new WatcherGroups();

  constructor(revision: RevisionEvents, modules: { readonly streams: Iterable<Stream> }) {
    for (const stream of modules.streams) {
      for (const watcher of stream.lagging) {
        if (watcher.next !== revision.main) continue;
        watcher.beforeWide = true;
        this.#watchers.add(stream, watcher);
      }
    }
    this.#offer = new Offer(revision, { watchers: this.#watchers });
  }

  /** Goes on for about `budget` units. When everybody had a turn: those who are past the revision; else null. */
  advance(budget: number): readonly [Watcher, Stream][] | null {
    this.#offer.advance(budget, (_, watcher) => this.#watchers.remove(watcher));
    if (!this.#offer.isOver) return null;
    const served = this.#watchers.all().filter(([watcher]) => !watcher.gone);
    for (const [watcher] of served) {
      watcher.next = this.#offer.last + 1;
      watcher.beforeWide = false;
    }
    return served;
  }
}
