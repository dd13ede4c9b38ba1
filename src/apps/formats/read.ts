/** From the files of a deploy to validated specs. */
import { basename, extname } from "node:path";
import { ServiceError, type SpecLocation } from "../spec/errors.ts";
import { defaultRollout, type ServiceSpec } from "../spec/spec.ts";
import { checkedSpecs } from "../spec/validate.ts";
import type { Draft, ImageSource } from "./draft.ts";
import { fileError, located, Problems, ServiceFileError } from "./problems.ts";
import { readTextFile } from "./text-files.ts";
import { readUnitService } from "./unit.ts";

export interface ReadOptions {
  /** For the variables in Compose files. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly envFile?: string | undefined;
}

export interface ServiceFiles {
  readonly specs: readonly ServiceSpec[];
  /** By service. */
  readonly sources: ReadonlyMap<string, ImageSource>;
  /** Adds the file and line to an error about a field of a spec. */
  locate(message: string, at: SpecLocation | undefined): string;
}

const unitExtensions = [".service", ".container"];
const composeExtensions = [".yaml", ".yml", ".json"];

/** Throws ServiceFileError, which lists the problems of all files. */
export async function readServiceFiles(
  files: readonly string[],
  options: ReadOptions,
): Promise<ServiceFiles> {
  const problems = new Problems();
  const drafts: Draft[] = [];
  const unitNames = files.filter((file) => unitExtensions.includes(extensionOf(file))).map(nameOf);
  for (const file of files) {
    const text = readTextFile(file);
    const extension = extensionOf(file);
    if (text === null) throw fileError({ file, line: null }, "no such file");
    if (unitExtensions.includes(extension)) {
      const name = nameOf(file);
      const siblings = unitNames.filter((other) => other !== name);
      drafts.push(
        readUnitService({ file, name, text, siblings, isQuadlet: extension === ".container" }, problems),
      );
    } else if (composeExtensions.includes(extension)) {
      const { readComposeServices } = await import("./compose/compose.ts");
      drafts.push(...readComposeServices({ file, text, ...options }, problems));
    } else
      throw fileError(
        { file, line: null },
        "unknown format; use NAME.service, NAME.container or a Compose file NAME.yaml",
      );
  }
  problems.throwIfAny();
  for (const draft of drafts) complete(draft, problems);
  problems.throwIfAny();
  const locate: ServiceFiles["locate"] = (message, at) => withPosition(drafts, message, at);
  try {
    const sources = new Map(drafts.map(({ name, source }) => [name, source]));
    return { specs: checkedSpecs(drafts.map((draft) => draft.toJson())), sources, locate };
  } catch (error) {
    if (error instanceof ServiceError) throw new ServiceFileError([locate(error.message, error.detail.at)]);
    throw error;
  }
}

/** Sets the fields that depend on several keys. */
function complete(draft: Draft, problems: Problems): void {
  const timing = draft.get("health.probe") === undefined && draft.originOf("health");
  const usesImageCheck =
    draft.get("container.image") && !draft.get("imageHealth.disabled") && draft.get("mode") !== "job";
  if (timing && usesImageCheck) draft.move("health", "imageHealth");
  else if (timing) problems.add(timing, `${timing.key} needs a health check; add one, or remove this key`);
  if (draft.get("schedule") && draft.get("rollout.deadlineMs") === defaultRollout.deadlineMs)
    draft.at(draft.originOf("rollout.deadlineMs")!).set("rollout.limitsRuns", true);
}

function extensionOf(file: string): string {
  return extname(file).toLowerCase();
}

function nameOf(file: string): string {
  return basename(file, extname(file));
}

/** Also replaces the field's path with the key that the file uses. */
function withPosition(drafts: readonly Draft[], message: string, at: SpecLocation | undefined): string {
  const draft = drafts.findLast(({ name }) => name === at?.service);
  if (!at || !draft) return message;
  // An error about `unit` as a whole, such as a missing ExecStart=, has no line.
  const origin = at.field === "unit" ? undefined : draft.originOf(at.field);
  const reworded = origin
    ? message.replace(`: ${at.field} `, () => `: ${origin.key}${partOf(at.field)} `)
    : message;
  return located(origin ?? draft.position, reworded);
}

/** The part of a compound value, such as the target of a volume. */
function partOf(field: string): string {
  const part = /(?:\.\d+|\.probe)\.([A-Za-z]+)$/.exec(field)?.[1];
  return part ? ` (${part})` : "";
}
