/** Packs and unpacks local directories with GNU tar. */

import { spawn } from "node:child_process";
import type { Readable, Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { errnoOf } from "../../base/errors.ts";
import { originalEnvironment } from "../../base/runtime-variables.ts";
import { CliError, failure } from "../errors.ts";
import { rootAttribute } from "./private-root.ts";

/** Numeric owners, because a container's users are not this host's. */
const exact = ["--numeric-owner", "--acls", "--xattrs", "--xattrs-include=*"];
const errorCharactersMax = 2000;
/** The default of 10 KiB makes every process on the way handle many small chunks. */
const recordBytes = 128 * 1024;
/** More than the end-of-archive marker and its padding. */
const trailerBytes = 2 * recordBytes;

export const isCompressed = (path: string): boolean => /\.(tar\.gz|tgz)$/.test(path);

/** tar ends the archive properly even if it could not read a file, so the end is held back until tar has succeeded. Throws CliError. */
export async function* pack(directory: string): AsyncGenerator<Uint8Array> {
  const tar = startTar(
    ["--create", "--format=posix", "--sparse", `--xattrs-exclude=${rootAttribute}`, "."],
    directory,
    `cannot read ${directory}`,
  );
  const held: Buffer[] = [];
  let heldBytes = 0;
  try {
    for await (const chunk of tar.stdout) {
      held.push(chunk);
      heldBytes += chunk.length;
      while (heldBytes - held[0]!.length >= trailerBytes) {
        heldBytes -= held[0]!.length;
        yield held.shift()!;
      }
    }
    await tar.succeeded();
    yield* held;
  } finally {
    tar.stop();
  }
}

/** Throws CliError, and what `archive` throws. */
export async function unpack(
  archive: AsyncIterable<Uint8Array>,
  directory: string,
  name: string,
): Promise<void> {
  // With --ignore-zeros, tar reads its input to the end, and so cannot succeed before the download has.
  // With --no-overwrite-dir, no entry changes the owner or mode of `directory`.
  const tar = startTar(
    ["--extract", "--preserve-permissions", "--ignore-zeros", "--no-overwrite-dir"],
    directory,
    `cannot write ${name}`,
  );
  try {
    await pipeline(archive, tar.stdin);
  } catch (error) {
    const exit = tar.succeeded();
    await (error instanceof CliError ? exit.catch(() => {}) : exit);
    throw error;
  }
  await tar.succeeded();
}

interface Tar {
  readonly stdin: Writable;
  readonly stdout: Readable;
  succeeded(): Promise<void>;
  stop(): void;
}

function startTar(words: readonly string[], directory: string, context: string): Tar {
  const env = { ...originalEnvironment(), TAR_OPTIONS: undefined };
  const child = spawn("tar", ["--file=-", `--record-size=${recordBytes}`, ...exact, ...words], {
    cwd: directory,
    env,
  });
  let errors = "";
  child.stderr.on("data", (chunk) => {
    errors = (errors + chunk).slice(0, errorCharactersMax);
  });
  const problem = new Promise<string | null>((resolve) => {
    child.once("error", (error) => resolve(`cannot run GNU tar (${errnoOf(error)})`));
    child.once("close", (code, signal) =>
      resolve(code === 0 ? null : errors.split("\n")[0] || `tar ended with ${code ?? signal}`),
    );
  });
  return {
    stdin: child.stdin,
    stdout: child.stdout,
    async succeeded() {
      if ((await problem) !== null) throw failure(`${context}: ${await problem}`);
    },
    stop: () => void child.kill(),
  };
}
