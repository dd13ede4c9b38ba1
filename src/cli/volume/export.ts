/** `agent volume export`. */

import { execFile } from "node:child_process";
import { mkdtemp, readdir, rename, rm, writeFile } from "node:fs/promises";
import { resolve } from "node:path";
import { pipeline, Readable } from "node:stream";
import { promisify } from "node:util";
import { createGzip } from "node:zlib";
import { errnoOf, unlessMissing } from "../../base/errors.ts";
import { escaping } from "../../base/printable.ts";
import { binarySizeText } from "../../base/size-text.ts";
import { replaceFile } from "../../host/replace-file.ts";
import { syncPath } from "../../host/sync-directory.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, failure, unusableFile, usageError } from "../errors.ts";
import { progressOf } from "../operation/follow.ts";
import { forSteps, show, wantsJson } from "../output.ts";
import { streamOutput } from "../stream-output.ts";
import type { Terminal } from "../terminal.ts";
import { exportRequestOf, exportSourceOf } from "./export-source.ts";
import { openPrivate, pathOf, replaceRoot, saveRoot } from "./private-root.ts";
import { isCompressed, unpack } from "./tar.ts";
import { awaitServices, reportProblems } from "./task.ts";

type Archive = AsyncIterable<Uint8Array>;

export const handleExport: Handler = async (given, terminal) => {
  const destination = given.text("destination");
  const isStream = destination === "-";
  if (isStream && wantsJson(given))
    throw usageError("-o json needs standard output; export to a file or directory");
  const request = exportRequestOf(given);
  const write = await writerFor(destination, terminal).catch(rethrowFor(destination));
  const client = await connect(given, terminal);
  const steps: Terminal = isStream
    ? { ...terminal, out: (text) => terminal.complain(text.trimEnd()) }
    : terminal;
  const { id, point, stops, open } = await exportSourceOf(request, { client, given, terminal: steps });
  if (point) forSteps(given, steps).out(escaping`${id}: using ${point}\n`);
  const progress = progressOf(forSteps(given, steps));
  let bytes = 0;
  // Requested at the first read, so that a destination that cannot be created stops no replica.
  async function* download(): AsyncGenerator<Uint8Array> {
    if (stops.length > 0) progress(`${id}: stopping the replicas`);
    const response = await open();
    try {
      for await (const chunk of response) {
        bytes += chunk.length;
        progress(`${id}: exporting`, bytes);
        yield chunk;
      }
    } catch (error) {
      if (!response.errored) throw error;
      throw failure(
        `the export of ${id} broke off after ${binarySizeText(bytes)}; see agent volume status ${id}, and try again`,
      );
    }
  }
  await write(download()).catch(rethrowFor(destination));
  const place = isStream ? "standard output" : destination;
  forSteps(given, steps).out(escaping`${id}: exported ${binarySizeText(bytes)} to ${place}\n`);
  const problems = await awaitServices(stops, {
    client,
    given,
    terminal: steps,
  });
  show(given, terminal, { volume: id, destination, bytes, problems }, () => "");
  return reportProblems(problems, terminal);
};

/** Checks the destination, and returns the function that fills it. */
async function writerFor(path: string, terminal: Terminal): Promise<(archive: Archive) => Promise<void>> {
  if (path === "-") {
    if ((await terminal.screen?.())?.hasOutput)
      throw usageError("standard output is a terminal; redirect it, or name a file or directory");
    return (archive) => streamOutput("archive", archive);
  }
  if (path.endsWith(".tar") || isCompressed(path)) return (archive) => writeArchive(archive, path);
  if (path === "" || /\.(tar\.\w+|zip)$/.test(path))
    throw usageError(
      `cannot export to "${path}"; name a directory or a .tar, .tar.gz or .tgz file, or pass -`,
    );
  if (process.platform === "win32")
    throw usageError(
      `cannot export to the directory ${path}: Windows cannot store a volume's names, links and modes; name a .tar or .tar.gz file`,
    );
  const entries = await unlessMissing(readdir(path));
  if (entries?.length) throw failure(`${path} is not empty; export to a new or empty directory`);
  if (process.geteuid?.() !== 0)
    terminal.complain(
      "warning: only root can keep the owners of the files; export to a .tar file to keep them",
    );
  return async (archive) => {
    const hasRoot = await (entries === null ? createDirectory : fillDirectory)(archive, path);
    if (!hasRoot)
      terminal.complain(
        `warning: ${path} cannot record the owner and mode of the volume's top directory; export to a .tar file to keep them`,
      );
  };
}

function writeArchive(archive: Archive, path: string): Promise<void> {
  const content = (): Archive =>
    isCompressed(path) ? pipeline(Readable.from(archive), createGzip(), () => {}) : archive;
  return replaceFile(path, (file) => writeFile(file, content()), { mode: 0o600, suffix: ".part" });
}

/** False if the owner and mode of the volume's root are lost. */
async function unpackPrivately(archive: Archive, path: string, name: string): Promise<boolean> {
  await using directory = await openPrivate(path, name);
  let root: Buffer | undefined;
  const entries = replaceRoot(archive, (header) => {
    root = header;
    return Buffer.alloc(0);
  });
  await unpack(entries, pathOf(directory, path), name);
  const hasRoot = root !== undefined && (await saveRoot(directory, root));
  // tar syncs nothing, and the user may delete the volume next.
  if (process.platform === "linux")
    await promisify(execFile)("sync", ["-f", resolve(path)]).catch((error: unknown) => {
      if (errnoOf(error) !== "ENOENT") throw failure(`cannot sync ${name}; check its disk`);
    });
  return hasRoot;
}

async function createDirectory(archive: Archive, path: string): Promise<boolean> {
  const partial = await mkdtemp(`${resolve(path)}.part-`);
  try {
    const hasRoot = await unpackPrivately(archive, partial, path);
    await rename(partial, resolve(path));
    await syncPath(path);
    return hasRoot;
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
}

/** In place, because the directory may be a mount point. */
async function fillDirectory(archive: Archive, path: string): Promise<boolean> {
  try {
    return await unpackPrivately(archive, path, path);
  } catch (error) {
    if (!(error instanceof CliError) || (await readdir(path)).length === 0) throw error;
    throw failure(`${error.message}; the files in ${path} are incomplete, so delete them`);
  }
}

function rethrowFor(path: string): (error: unknown) => never {
  return (error) => {
    const errno = errnoOf(error);
    if (errno === undefined || errno.includes(".")) throw error;
    const message = `cannot write ${path} (${errno}); check the path, its permissions and the free disk space`;
    throw unusableFile(path, message, error);
  };
}
