/** Reads the local files of a deploy, whatever editor saved them. */
import { closeSync, openSync, readSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { errnoOf, messageOf } from "../../../base/errors.ts";
import { decodeTextFile, textProblem, withLineFeeds } from "../../../base/text-file.ts";
import { fileError, type Problems } from "./problems.ts";

const fileBytesMax = 256 * 1024;

/** The text with line feeds as line ends, or null if there is no such file. Throws ServiceFileError. */
export function readTextFile(file: string): string | null {
  const bytes = readBytes(file);
  if (bytes === null) return null;
  const text = withLineFeeds(decodeTextFile(bytes));
  for (const [index, line] of text.split("\n").entries()) {
    const problem = /^\s*[#;][^\0]*$/.test(line) ? null : textProblem(line);
    if (problem) throw fileError({ file, line: index + 1 }, `the line ${problem}`);
  }
  return text;
}

/** As `readTextFile`, for a file that other files can name any number of times. */
export function readReferencedFile(file: string, problems: Problems): string | null {
  const [text, position] = [readTextFile(file), { file, line: null }];
  problems.spend(position, "references to files");
  problems.spend(position, "characters", text?.length ?? 0);
  problems.spend(position, "values", text?.split("\n").length ?? 0);
  return text;
}

/** A file written on Windows may have `.\conf\app.ini`, and must mean the same when CI deploys it from Linux. */
export function withSlashes(path: string): string {
  return /^(\.\.?|~)\\/.test(path) ? path.replaceAll("\\", "/") : path;
}

/** A path that `file` refers to. */
export function pathFrom(file: string, path: string): string {
  return isAbsolute(path) ? path : join(dirname(file), withSlashes(path));
}

/** Reads up to the limit rather than asking for the size, which a pipe does not have. */
function readBytes(file: string): Uint8Array | null {
  const buffer = Buffer.alloc(fileBytesMax + 1);
  let length = 0;
  let descriptor: number | undefined;
  try {
    descriptor = openSync(file, "r");
    for (let count = 1; count > 0 && length < buffer.length; length += count)
      count = readSync(descriptor, buffer, length, buffer.length - length, null);
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return null;
    throw fileError({ file, line: null }, `cannot read the file: ${messageOf(error)}`);
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
  if (length > fileBytesMax)
    throw fileError({ file, line: null }, `the file is larger than the limit of ${fileBytesMax / 1024} KiB`);
  return buffer.subarray(0, length);
}
