/** Runs programs of the launcher. */
import { randomInt } from "node:crypto";
import { closeSync, constants, openSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { Libc } from "./libc.ts";
import { launcherName } from "./run-directory.ts";

export class ProgramRunner {
  readonly #directory: string;
  readonly #libc: Libc;

  /** `directory` holds the launcher. */
  constructor(directory: string, libc: Libc) {
    this.#directory = directory;
    this.#libc = libc;
  }

  /** `descriptors` become 0, 1 and 2 of the process, `more` those from 4 on. Resolves with its pid when it has begun. */
  async run(
    program: Buffer,
    argv: readonly string[],
    descriptors: readonly [number, number, number],
    more: readonly number[] = [],
  ): Promise<number> {
    const path = join(this.#directory, `program-${randomInt(2 ** 47)}`);
    const { O_RDWR, O_CREAT, O_EXCL } = constants;
    const file = openSync(path, O_RDWR | O_CREAT | O_EXCL, 0o600);
    try {
      // It holds the environment of a unit: from now on only the launcher can read it.
      rmSync(path);
      // By position, so that the launcher reads from the beginning.
      writeSync(file, program, 0, program.length, 0);
      return await this.#libc.spawn(join(this.#directory, launcherName), argv, [
        ...descriptors,
        file,
        ...more,
      ]);
    } finally {
      closeSync(file);
    }
  }
}
