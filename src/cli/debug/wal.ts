/** `agent debug wal`: the log of a member, a line a record. Exit code 1 if a start would refuse it. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { errnoOf } from "../../base/errors.ts";
import { memberDirectory } from "../../store/storage/data-dir/data-directory.ts";
import { inspectLog, type LogFinding } from "../../store/storage/wal/inspect.ts";
import { realFiles } from "../../store/storage/wal/real-files.ts";
import type { Handler } from "../command.ts";
import { unusableFile, usageError } from "../errors.ts";
import { wantsJson } from "../output.ts";
import { fieldsOf, lineOf } from "./wal-lines.ts";

/** Text is handed on in pieces of this size. */
const pieceLength = 64 * 1024;

export const handleWal: Handler = async (given, terminal) => {
  const from = indexOf(given.maybe("from"));
  const render =
    given.flag("json") || wantsJson(given) ? (found: LogFinding) => JSON.stringify(fieldsOf(found)) : lineOf;
  let piece = "";
  let damages = 0;
  let count = 0;
  try {
    for await (const found of inspectLog(realFiles, logOf(given.text("dir")))) {
      if (found.type === "damage") damages++;
      if (found.type === "segment") count++;
      if (found.type === "record" && found.record.type === "entry" && found.record.entry.index < from)
        continue;
      piece += `${render(found)}\n`;
      if (piece.length < pieceLength) continue;
      terminal.out(piece);
      piece = "";
      await terminal.flushed();
    }
  } catch (error) {
    const errno = errnoOf(error);
    if (errno === undefined) throw error;
    throw unusableFile(given.text("dir"), `cannot read ${given.text("dir")} (${errno})`);
  }
  if (count === 0)
    throw unusableFile(
      given.text("dir"),
      `${given.text("dir")} contains no write-ahead log; pass a data directory or its wal directory`,
    );
  terminal.out(piece);
  return damages === 0 ? 0 : 1;
};

/** A data directory stands for the log in it. */
function logOf(directory: string): string {
  const inside = join(memberDirectory(directory), "wal");
  return existsSync(inside) ? inside : directory;
}

function indexOf(text: string | undefined): number {
  if (text === undefined) return 0;
  const index = Number(text);
  if (!Number.isSafeInteger(index) || index < 0) throw usageError(`--from: ${text} is not a log index`);
  return index;
}
