/** Reads a file, or standard input for `-`. */
import { createReadStream } from "node:fs";
import { errnoOf } from "../base/errors.ts";
import { failure } from "./errors.ts";
import type { Terminal } from "./terminal.ts";

/** Stops reading once the limit is exceeded. */
export async function readBounded(file: string, bytesMax: number, terminal: Terminal): Promise<Buffer> {
  let value = Buffer.alloc(0);
  try {
    for await (const chunk of file === "-" ? terminal.chunks() : createReadStream(file)) {
      value = Buffer.concat([value, chunk]);
      if (value.length > bytesMax) break;
    }
  } catch (error) {
    throw failure(`cannot read ${file === "-" ? "standard input" : file} (${errnoOf(error)})`);
  }
  return value;
}
