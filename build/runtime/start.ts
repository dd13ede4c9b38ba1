/** The executable's main script. The asset `program` holds the text and V8's code cache of each chunk, at the offsets in `program.json`. */
import { getAsset, getRawAsset } from "node:sea";
import { Script } from "node:vm";
import type { ChunkOffsets } from "../pack-chunks.ts";
import { runProgram } from "./chunk-loader.ts";
import { withCurrentFlags } from "./code-cache.ts";

/** Smaller chunks are cheap to compile. A short command loads many, and should not ask V8 for its flags for each. */
const adaptedBytesMin = 8192;

const offsets: ChunkOffsets = JSON.parse(getAsset("program.json", "utf8"));
const program = Buffer.from(getRawAsset("program") as ArrayBuffer);

runProgram((filename) => {
  const [cacheAt, textAt, end] = offsets[filename]!;
  const text = program.toString("latin1", textAt, end);
  if (textAt === cacheAt) return new Script(text, { filename });
  const cache = program.subarray(cacheAt, textAt);
  return new Script(text, {
    filename,
    cachedData: text.length < adaptedBytesMin ? cache : withCurrentFlags(cache),
  });
});
