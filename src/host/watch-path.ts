/** Watches a file whose directories may not exist yet, or may be deleted and created again. */
import { existsSync, unwatchFile, watch, watchFile } from "node:fs";
import { basename, dirname, resolve } from "node:path";

const pollMs = 250;

/** Calls `changed` when the file may have changed, until the returned function is called. It does not keep the process alive. */
export function watchPath(file: string, changed: () => void): () => void {
  let stop = (): void => {};
  const poll = (): void => {
    stop();
    watchFile(file, { interval: pollMs, persistent: false }, changed);
    stop = () => unwatchFile(file, changed);
  };
  const start = (): void => {
    stop();
    let entry = resolve(file);
    while (!existsSync(dirname(entry))) entry = dirname(entry);
    try {
      const watcher = watch(dirname(entry), { persistent: false }, (_, name) => {
        // The directory's own name means that it was deleted or moved.
        if (name !== null && name !== basename(entry) && name !== basename(dirname(entry))) return;
        start();
        changed();
      });
      stop = () => watcher.close();
      watcher.on("error", poll);
      // The next directory may have appeared before the watch did.
      if (entry !== resolve(file) && existsSync(entry)) start();
    } catch {
      // For example, the host has no inotify watches left.
      poll();
    }
  };
  start();
  return () => stop();
}
