/** Packs and unpacks local directories with GNU tar, or with the BSD tar of macOS and Windows. */

import { spawn, spawnSync } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { errnoOf } from "../../base/errors.ts";
import { originalEnvironment } from "../../base/runtime-variables.ts";
import { CliError, failure } from "../errors.ts";
import { rootAttribute } from "./private-root.ts";

/** On Windows, the tar on the path may be Git's, which takes a drive letter for a host name. */
export const tarProgram: string =
  process.platform === "win32" ? `${process.env.SystemRoot}\\System32\\tar.exe` : "tar";

/** BSD tar converts names between character sets and Unicode forms. On Windows it must, because names are not bytes there. */
const namesUnchanged = `--options=hdrcharset=${process.platform === "win32" ? "UTF-8" : "BINARY"}`;
/** BSD tar keeps the bytes of a name that it cannot convert, but exits with 1. */
const conversionNotice = /can't be converted from \S+ to current locale|Error exit delayed from previous/;

const exact = ["--acls", "--xattrs", "--xattrs-include=*"];
/** With --no-overwrite-dir or -k, no entry changes the owner or mode of the directory that is filled. */
const dialects = {
  gnu: {
    create: [...exact, "--sparse", `--xattrs-exclude=${rootAttribute}`],
    extract: [...exact, "--no-overwrite-dir"],
  },
  // The attributes and ACLs of macOS and Windows mean nothing on Linux.
  bsd: {
    create: ["--no-xattrs", "--no-acls", "--no-fflags", namesUnchanged],
    extract: ["--no-xattrs", "--no-acls", "-k"],
  },
} as const;
const errorCharactersMax = 2000;
/** The default of 10 KiB makes every process on the way handle many small chunks. */
const recordBytes = 128 * 1024;
/** More than the end-of-archive marker and its padding. */
const trailerBytes = 2 * recordBytes;

export const isCompressed = (path: string): boolean => /\.(tar\.gz|tgz)$/.test(path);

/** tar ends the archive properly even if it could not read a file, so the end is held back until tar has succeeded. Throws CliError. */
export async function* pack(directory: string): AsyncGenerator<Uint8Array> {
  const tar = startTar(
    ["--create", "--format=posix", ...dialect().create, "."],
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
  const tar = startTar(
    ["--extract", "--preserve-permissions", "--ignore-zeros", ...dialect().extract],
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

function kindOfTar(): "gnu" | "bsd" | "other" {
  const { stdout } = spawnSync(tarProgram, ["--version"], { env: tarEnvironment() });
  if (stdout?.includes("bsdtar")) return "bsd";
  return stdout?.includes("GNU tar") ? "gnu" : "other";
}

function dialect(): (typeof dialects)[keyof typeof dialects] {
  const kind = kindOfTar();
  if (kind !== "other") return dialects[kind];
  throw failure(
    "a volume as a directory needs GNU tar or BSD tar on this machine; install one, or name a .tar file",
  );
}

/** Options for an archive that every tar can read. BusyBox takes the sparse files of BSD tar's default format for other files. */
export function portableOptions(): Record<"create" | "extract", string[]> {
  const names = process.platform === "win32" ? [namesUnchanged] : [];
  return {
    gnu: { create: ["--format=gnu", "--no-unquote"], extract: [] },
    bsd: { create: ["--format=gnutar", ...names], extract: names },
    other: { create: [], extract: [] },
  }[kindOfTar()];
}

export function tarEnvironment(): NodeJS.ProcessEnv {
  // Without COPYFILE_DISABLE, macOS adds a ._NAME entry for each file with metadata. Its file names are always UTF-8.
  const LC_ALL = process.platform === "darwin" ? "en_US.UTF-8" : "C";
  return { ...originalEnvironment(), TAR_OPTIONS: undefined, COPYFILE_DISABLE: "1", LC_ALL };
}

interface Tar {
  readonly stdin: Writable;
  readonly stdout: Readable;
  succeeded(): Promise<void>;
  stop(): void;
}

function startTar(words: readonly string[], directory: string, context: string): Tar {
  // Numeric owners, because a container's users are not this host's.
  const child = spawn(tarProgram, ["--file=-", "-b", `${recordBytes / 512}`, "--numeric-owner", ...words], {
    cwd: directory,
    env: tarEnvironment(),
  });
  let firstError = "";
  let hasNotices = false;
  createInterface(child.stderr).on("line", (line) => {
    if (conversionNotice.test(line)) hasNotices = true;
    else firstError ||= line.slice(0, errorCharactersMax);
  });
  const problem = new Promise<string | null>((resolve) => {
    child.once("error", (error) => resolve(`cannot run tar (${errnoOf(error)})`));
    child.once("close", (code, signal) => {
      const isWhole = code === 0 || (code === 1 && hasNotices && !firstError);
      resolve(isWhole ? null : firstError || `tar ended with ${code ?? signal}`);
    });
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
