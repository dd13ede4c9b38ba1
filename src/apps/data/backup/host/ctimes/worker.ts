/**
 * A thread that gives files a new ctime and changes nothing else. chmod(2) guarantees that, while chmod(1) may skip a file whose mode
 * stays the same. Its data is the name of a file of paths that each end with a NUL byte.
 */
import { chmodSync, closeSync, constants, createReadStream, fstatSync, openSync } from "node:fs";
import { parentPort, workerData } from "node:worker_threads";

const O_PATH = 0o10000000;

/** Through a descriptor, so that a link which replaces the file cannot pass its mode to another. */
function updateCtime(path: Buffer): void {
  const file = openSync(path, O_PATH | constants.O_NOFOLLOW);
  chmodSync(`/proc/self/fd/${file}`, fstatSync(file).mode & 0o7777);
  closeSync(file);
}

async function updateAll(list: string): Promise<void> {
  let rest = "";
  // As latin1, any bytes of a name survive.
  for await (const chunk of createReadStream(list, "latin1")) {
    const paths = (rest + chunk).split("\0");
    rest = paths.pop()!;
    for (const path of paths) updateCtime(Buffer.from(path, "latin1"));
  }
}

// A rejection becomes the thread's error event.
void updateAll(workerData).then(() => parentPort!.postMessage(null));
