/** Unit files on this machine. Reading and writing their text is the unit core's; here are only the files. */
import { readFileSync } from "node:fs";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { decodeTextFile } from "../../base/text-file.ts";
import { UnitsError } from "../../units/core/errors.ts";
import { requirementsProblem } from "../../units/core/requirements.ts";
import { parseSubmittedFile } from "../../units/core/submitted-file.ts";
import { serializeUnitFile, type UnitOption } from "../../units/core/unit-file.ts";
import { readUnitText } from "../../units/core/unit-text.ts";
import { unusableFile } from "../errors.ts";

export interface LocalUnitFile {
  readonly path: string;
  readonly text: string;
  readonly options: readonly UnitOption[];
}

/** Undefined if there is no such file. Throws `cli.file` naming a file that cannot be used. */
export function readUnitFile(path: string): LocalUnitFile | undefined {
  let text: string;
  try {
    text = decodeTextFile(readFileSync(path));
  } catch (error) {
    if (errnoOf(error) === "ENOENT" || errnoOf(error) === "ENOTDIR") return undefined;
    throw unusableFile(path, `${path}: ${messageOf(error)}`, error);
  }
  const options = parse(path, text);
  const problem =
    options.length === 0
      ? "not submitted: the file has no section, such as [Service], that contains an option"
      : requirementsProblem(options);
  if (problem) throw unusableFile(path, `${place(path, lineOfRequirement(text, problem))}: ${problem}`);
  return { path, text, options };
}

function parse(path: string, text: string): readonly UnitOption[] {
  try {
    return parseSubmittedFile(text);
  } catch (error) {
    if (!(error instanceof UnitsError)) throw error;
    const line = error.detail.code === "units.file-malformed" ? error.detail.line : undefined;
    throw unusableFile(path, `${place(path, line)}: ${error.message}`, error);
  }
}

/** The line of the [X-Fleet] option that causes `problem` by itself, if there is one. */
function lineOfRequirement(text: string, problem: string): number | undefined {
  return readUnitText(text)?.options.find((option) => requirementsProblem([option]) === problem)?.line;
}

function place(path: string, line: number | undefined): string {
  return line === undefined ? path : `${path}, line ${line}`;
}

/** Whether two lists of options are the same unit: equal canonical text, and so equal hash (fleet.md 3.3). */
export function sameUnit(left: readonly UnitOption[], right: readonly UnitOption[]): boolean {
  return serializeUnitFile(left) === serializeUnitFile(right);
}
