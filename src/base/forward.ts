/** A reference to an object that is created later, for callbacks that cannot run before then. */
import { assert } from "./assert.ts";

export class Forward<T extends object> {
  #target: T | undefined;

  set(target: T): T {
    assert(this.#target === undefined, "a forward reference was set twice");
    this.#target = target;
    return target;
  }

  get(): T {
    assert(this.#target !== undefined, "a forward reference was used before it was set");
    return this.#target;
  }
}
