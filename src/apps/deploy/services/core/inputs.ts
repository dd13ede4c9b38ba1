/** A deploy that forgets an override or an env file would silently change the settings of a project, so its record lists the files. */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import { type Application, type InputFile, inputFilesMax } from "../../../spec/model/application.ts";

/** The name matches in another checkout, and the path matches a file outside the checkout. */
export function lacking(recorded: readonly InputFile[], given: readonly InputFile[]): InputFile[] {
  return recorded.filter((file) => !given.some(({ name, path }) => name === file.name || path === file.path));
}

/** Throws `services.conflict`. A request that does not list its files cannot be checked. */
export function assertNoInputLacks(
  project: string,
  recorded: readonly InputFile[] = [],
  inputs: Application["inputs"] = undefined,
): void {
  if (!inputs || inputs.mayDrop) return;
  const missing = lacking(recorded, inputs.files);
  if (missing.length === 0) return;
  const names = (files: readonly InputFile[]): string => files.map(({ name }) => name).join(", ");
  throw conflict(
    `${project} was deployed from ${names(recorded)}, and this deploy lacks ${names(missing)}; name the same files with -f and --env-file, or pass --drop-inputs to deploy without`,
  );
}

/** After a deploy of some services, the others still come from the recorded files. */
export function inputsAfter(
  recorded: readonly InputFile[] | undefined,
  { inputs, only }: Application,
): readonly InputFile[] | undefined {
  if (!inputs) return recorded;
  return only && recorded
    ? [...inputs.files, ...lacking(recorded, inputs.files)].slice(0, inputFilesMax)
    : inputs.files;
}
