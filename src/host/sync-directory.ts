/** Making names durable. */
import fs from "node:fs";
import { promisify } from "node:util";

/**
 * Makes names created in, renamed in, and removed from `directory` durable. Throws what the file system says. Only the sync goes to the
 * thread pool: the directory was just used, so it is cached, and a busy event loop makes each trip slow.
 */
export async function syncDirectory(directory: string): Promise<void> {
  const descriptor = fs.openSync(directory, "r");
  try {
    await promisify(fs.fsync)(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
}
