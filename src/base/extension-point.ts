/** Lets a component call one that is built on top of it, and so is opened later. The later one provides the implementation. */
import { assert } from "./assert.ts";

export class ExtensionPoint<Implementation> {
  #implementation: Implementation | undefined;

  provide(implementation: Implementation): Implementation {
    this.#implementation = implementation;
    return implementation;
  }

  get(): Implementation {
    assert(this.#implementation !== undefined, "an extension point was used before all subsystems were open");
    return this.#implementation;
  }
}
