/**
 * Loads a large library on first use, synchronously. The build makes each `*.lazy.ts` file a chunk with a code cache, and replaces this
 * module with build/runtime/lazy-module.ts.
 *
 * A `*.lazy.ts` file is bundled separately and gets its own copy of each module that it imports, so it may export only packages, data
 * and pure functions. The main script imports it with `import type` only.
 */
import { createRequire } from "node:module";

/** The exports of the `*.lazy.ts` file at `path`, relative to the module URL `from`. The file is evaluated once. */
export function requireLazy<Exports>(from: string, path: `./${string}.lazy.ts`): Exports {
  return createRequire(from)(path);
}
