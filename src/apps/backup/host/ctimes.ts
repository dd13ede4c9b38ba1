/** Gives files a new ctime and changes nothing else. chmod(2) guarantees that, while chmod(1) may skip a file whose mode stays the same. */
import { constants, createReadStream } from "node:fs";
import { chmod, open } from "node:fs/promises";

const O_PATH = 0o10000000;
/** About 50 names are handled at once, which leaves the thread pool room for the store. */
const chunkBytes = 4096;

/** `list` is a file of paths that each end with a NUL byte. */
export async function updateCtimes(list: string, signal: AbortSignal): Promise<void> {
  let rest = "";
  // As latin1, any bytes of a name survive.
  for await (const chunk of createReadStream(list, { encoding: "latin1", highWaterMark: chunkBytes })) {
    signal.throwIfAborted();
    const paths = (rest + chunk).split("\0");
    rest = paths.pop()!;
    await Promise.all(paths.map((path) => updateCtime(Buffer.from(path, "latin1"))));
  }
}

/** Through a descriptor, so that a link which replaces the file cannot pass its mode to another. */
async function updateCtime(path: Buffer): Promise<void> {
  await using file = await open(path, O_PATH | constants.O_NOFOLLOW);
  await chmod(`/proc/self/fd/${file.fd}`, (await file.stat()).mode & 0o7777);
}
