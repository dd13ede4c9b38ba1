/** Writes data to standard output that is useless unless it is complete. */
import { fchmodSync, fstatSync } from "node:fs";
import { errnoOf } from "../base/errors.ts";
import { failure } from "./errors.ts";
import { OutputQueue } from "./output-queue.ts";

const queuedBytesMax = 2 ** 20;

/** Not through the terminal, which exits with 0 when the reader goes away. */
export async function streamOutput(noun: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  restrictRedirection();
  const errors: unknown[] = [];
  const output = new OutputQueue((_, error) => errors.push(error));
  let queuedBytes = 0;
  const flush = async (): Promise<void> => {
    await output.flushed();
    queuedBytes = 0;
    if (errors.length > 0)
      throw failure(`cannot write the ${noun} to standard output (${errnoOf(errors[0])})`);
  };
  for await (const chunk of chunks) {
    output.push(1, chunk);
    queuedBytes += chunk.length;
    if (queuedBytes >= queuedBytesMax || errors.length > 0) await flush();
  }
  await flush();
}

/** The shell creates the file of `> FILE` readable by all. */
function restrictRedirection(): void {
  try {
    const file = fstatSync(1);
    if (file.isFile()) fchmodSync(1, file.mode & 0o700);
  } catch {
    // The file belongs to another user, or its file system has no modes.
  }
}
