/**
 * What a container's delegate was given, in the files of flannel's plugin (flannel.md 6.2): DEL has to give it the same, whatever the subnet is
 * by then.
 */
import { mkdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { unlessMissing } from "../../../base/errors.ts";

export class DelegateFiles {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async write(containerId: string, config: string): Promise<void> {
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    const path = join(this.#directory, containerId);
    // No container has a colon in its name.
    await writeFile(`${path}:draft`, config, { mode: 0o600, flush: true });
    await rename(`${path}:draft`, path);
  }

  /** Null if there is none: the container is gone, or was never there. */
  async read(containerId: string): Promise<string | null> {
    return unlessMissing(readFile(join(this.#directory, containerId), "utf8"));
  }

  async remove(containerId: string): Promise<void> {
    await rm(join(this.#directory, containerId), { force: true });
  }
}
