/**
 * What files say, read again when one of them has changed. They are looked at before every handshake, so that an operator renews
 * certificates by replacing files. New ones that cannot be used change nothing, and the log says why.
 */
import { statSync } from "node:fs";
import { errnoOf, messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/ports.ts";

export interface FreshFilesOptions<Value> {
  readonly paths: readonly string[];
  /** Throws for files that cannot be used. */
  readonly read: () => Value;
}

export class FreshFiles<Value> {
  readonly #options: FreshFilesOptions<Value>;
  readonly #logger: Logger;
  #value: { readonly of: Value } | null = null;
  /** What the files looked like when they were last read, well or not. */
  #state = "";

  constructor(options: FreshFilesOptions<Value>, modules: { readonly logger: Logger }) {
    this.#options = options;
    this.#logger = modules.logger;
  }

  /** As of now; the same value as long as nothing has changed. Throws what `read` throws, until it has worked once. */
  current(): Value {
    const { paths, read } = this.#options;
    // A few microseconds, against a millisecond for the handshake that follows.
    const state = paths.map(lookAt).join();
    if (this.#value !== null && state === this.#state) return this.#value.of;
    const former = this.#value;
    try {
      this.#value = { of: read() };
      if (former !== null) this.#logger.info({ paths }, "reloaded certificate files");
    } catch (error) {
      if (former === null) throw error;
      const fields = { paths, error: messageOf(error) };
      this.#logger.warn(fields, "failed to reload certificate files; keeping the previous ones");
    }
    this.#state = state;
    return this.#value!.of;
  }
}

/** A file that cannot be looked at is a change like any other: whoever asks is a client's connection, and cannot help it. */
function lookAt(path: string): string {
  try {
    const { ino, size, mtimeNs } = statSync(path, { bigint: true });
    return `${ino} ${size} ${mtimeNs}`;
  } catch (error) {
    return errnoOf(error) ?? messageOf(error);
  }
}
