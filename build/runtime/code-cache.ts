/**
 * V8 rejects a code cache that was made under other flags, and a running agent changes those of the collector and the optimizing compilers
 * (src/host/collector.ts, compiler.ts). They do not affect bytecode, so a cache gets the current hash of the flags. V8 still checks its
 * version and the length of the source.
 */
import { Script } from "node:vm";

/** SerializedCodeData::kFlagHashOffset in V8's src/snapshot/code-serializer.h. pack-chunks.ts fails the build if it is wrong. */
const flagHashAt = 12;

/** Copies the cache if it has to change. */
export function withCurrentFlags(cache: Buffer): Buffer {
  const hash = new Script("").createCachedData().readUInt32LE(flagHashAt);
  if (hash === cache.readUInt32LE(flagHashAt)) return cache;
  const copy = Buffer.from(cache);
  copy.writeUInt32LE(hash, flagHashAt);
  return copy;
}
