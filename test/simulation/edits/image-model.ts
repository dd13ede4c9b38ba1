/** Checks that a replica finds what its predecessors wrote to the VOLUME of their image, unless a command has carried the user's word. */
import { type Start, Violation } from "./events.ts";

export class ImageModel {
  /** The last process of each service and slot. */
  readonly #last = new Map<string, Start>();

  forget(mayLoseData: (last: Start) => boolean): void {
    for (const [key, last] of this.#last) if (mayLoseData(last)) this.#last.delete(key);
  }

  observe(start: Start): void {
    const { id, service, slot, host, imageData } = start;
    const key = `${service} ${slot}`;
    const last = this.#last.get(key);
    if (last && last.id !== id && !imageData?.found.includes(last.id))
      throw new Violation(
        "image volume lost",
        `${id} in slot ${slot} on ${host} lacks what ${last.id} wrote on ${last.host}`,
      );
    // The other models follow a volume that the file mounts there.
    if (imageData && !imageData.isMounted) this.#last.set(key, start);
    else this.#last.delete(key);
  }
}
