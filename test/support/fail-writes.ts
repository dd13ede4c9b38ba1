/**
 * To be preloaded (`node --import`) into an agent's process: from SIGUSR2 on, every write of the log arrives and is
 * reported as failed (EIO), the worse half of what a dying disk does. The product has no switch for this; its source is changed while it is loaded.
 */
import { registerHooks } from "node:module";

const target = "/src/store/storage/wal/real-files.ts";
const find = "fs.write(this.#descriptor, bytes, 0, bytes.length, position, (error, written) => {";
const replace = `fs.write(this.#descriptor, bytes, 0, bytes.length, position, (error, written) => {
        if (globalThis.diskIsDead) error = Object.assign(new Error("EIO: i/o error, write"), { code: "EIO" });`;
const findSync = "return this.#bounded?.write(";
const replaceSync = "return (globalThis.diskIsDead ? null : this.#bounded)?.write(";

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context);
    if (!url.endsWith(target)) return loaded;
    const source = String(loaded.source);
    if (source.split(find).length !== 2 || !source.includes(findSync))
      throw new Error(`${target} has changed: adapt test/support/fail-writes.ts`);
    return { ...loaded, source: source.replace(find, replace).replace(findSync, replaceSync) };
  },
});

process.on("SIGUSR2", () => {
  (globalThis as { diskIsDead?: boolean }).diskIsDead = true;
});
