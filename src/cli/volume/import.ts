/** `agent volume import`. */

import { constants, createReadStream } from "node:fs";
import { access, stat } from "node:fs/promises";
import { pipeline } from "node:stream";
import { isatty } from "node:tty";
import { createGunzip } from "node:zlib";
import type { TaskStart } from "../../apps/data/volumes/core/views.ts";
import { errnoOf, messageOf } from "../../base/errors.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, failure, unusableFile, usageError } from "../errors.ts";
import { type CommandContext, explainingInterrupt } from "../operation/follow.ts";
import type { Terminal } from "../terminal.ts";
import { ofVolume } from "./names.ts";
import { locksOutOwners, replaceRoot, savedRoot } from "./private-root.ts";
import { isCompressed, pack } from "./tar.ts";
import { followTask, watchTask } from "./task.ts";

/** A broken upload says little. The task has the cause, such as a full disk, within this time. */
const causeMs = 5000;

export const handleImport: Handler = async (given, terminal) => {
  const input = { ...ofVolume(given.text("volume")), body: { to: given.maybe("to") } };
  const archive = await openSource(given.text("source"), terminal);
  const client = await connect(given, terminal);
  const context = { client, given, terminal };
  const start = await client.call("POST /argosy/v1/volumes/:id/import", input);
  const text = "the import fails without the whole archive, and the volume then keeps its data";
  await explainingInterrupt(text, terminal, () => upload(start, archive, context));
  return followTask(start, `imported on ${start.host}`, context);
};

async function openSource(source: string, terminal: Terminal): Promise<AsyncIterable<Uint8Array>> {
  if (source === "-") {
    if (isatty(0) && (await terminal.screen?.()))
      throw usageError(
        "standard input is a terminal; pipe a tar archive into it, or name a file or directory",
      );
    return terminal.chunks();
  }
  try {
    await access(source, constants.R_OK);
    if (!(await stat(source)).isDirectory()) return readArchive(source);
    const root = await savedRoot(source);
    if (!root && (await locksOutOwners(source)))
      terminal.complain(
        `warning: only the owner of ${source} can enter it, and its files have another; if the service cannot read its volume, run chown on that directory and import again`,
      );
    return root ? replaceRoot(pack(source), () => root) : pack(source);
  } catch (error) {
    throw unusableFile(
      source,
      `cannot read ${source} (${errnoOf(error)}); pass a directory, a tar file or -`,
    );
  }
}

async function* readArchive(path: string): AsyncGenerator<Uint8Array> {
  const file = createReadStream(path, { highWaterMark: 2 ** 20 });
  try {
    yield* isCompressed(path) ? pipeline(file, createGunzip(), () => {}) : file;
  } catch (error) {
    throw failure(`cannot read ${path}: ${messageOf(error)}`);
  }
}

/** Shows the task's progress meanwhile, and ends early if the task fails. */
async function upload(
  start: TaskStart,
  archive: AsyncIterable<Uint8Array>,
  context: CommandContext,
): Promise<void> {
  const ended = new AbortController();
  const { signal } = ended;
  const task = watchTask(start, context, signal);
  const params = { task: String(start.task) };
  const sent = context.client.upload("PUT /argosy/v1/volume-uploads/:task", { params }, archive, signal);
  try {
    await Promise.race([sent, task]);
  } catch (error) {
    if (!(error instanceof CliError) || error.code === "cli.failed") throw error;
    const timer = setTimeout(() => ended.abort(), causeMs);
    await task.finally(() => clearTimeout(timer));
    if (signal.aborted) throw error;
  } finally {
    ended.abort();
  }
}
