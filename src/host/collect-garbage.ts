/** Runs V8's garbage collector on demand. For the main thread only, because V8's flags are shared by all threads. */

/** Collects the whole heap, or with `minor` only the young generation. */
export type Collect = (options?: { readonly type: "minor" }) => void;

/** Creates a V8 context, so keep the result. Every command imports this module and few call it, so Node's modules are loaded here. */
export function garbageCollector(): Collect {
  const { runInNewContext } = process.getBuiltinModule("node:vm");
  const { setFlagsFromString } = process.getBuiltinModule("node:v8");
  setFlagsFromString("--expose-gc");
  const collect: Collect = runInNewContext("gc");
  // V8 rejects a code cache that was made under other flags.
  setFlagsFromString("--no-expose-gc");
  return collect;
}
