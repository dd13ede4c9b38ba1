/** The executable's main script. The asset `program` holds the text and V8's code cache of each chunk, at the offsets in `program.json`. */
import { getAsset, getRawAsset } from "node:sea";
import { Script } from "node:vm";
import type { ChunkOffsets } from "../pack-chunks.ts";
import { runProgram } from "./chunk-loader.ts";

const offsets: ChunkOffsets = JSON.parse(getAsset("program.json", "utf8"));
const program = Buffer.from(getRawAsset("program") as ArrayBuffer);

runProgram((filename) => {
  const [cacheAt, textAt, end] = offsets[filename]!;
  const cachedData = textAt > cacheAt ? program.subarray(cacheAt, textAt) : undefined;
  return new Script(program.toString("latin1", textAt, end), { filename, cachedData });
});
