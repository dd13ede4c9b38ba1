import { access } from "node:fs";

/**
 * A hung disk holds one of libuv's threads for each writer: the log, the database, the usage history and the disk probes. With the default
 * of four, no thread would be left for /run, for DNS or for another disk.
 */
const threads = 12;

/** Has no effect once the pool has been used, as it has when the agent runs from source. */
export function startThreadPool(): void {
  if (process.env.UV_THREADPOOL_SIZE !== undefined) return;
  process.env.UV_THREADPOOL_SIZE = `${threads}`;
  // libuv reads the variable at the first request. Child processes must not inherit it.
  access("/", () => {});
  delete process.env.UV_THREADPOOL_SIZE;
}
