/** From the files of a deploy to validated specs. */

import { hash } from "node:crypto";
import { hostname } from "node:os";
import { basename, dirname, extname, relative, resolve, sep } from "node:path";
import { ServiceError, type SpecLocation } from "../../../cluster/records/core/service-error.ts";
import { defaultProject, isProjectName } from "../../../cluster/trust/core/project-patterns.ts";
import { type Application, inputFilesMax, withDependencies } from "../model/application.ts";
import { localName } from "../model/names.ts";
import type { ServiceSpec } from "../model/spec.ts";
import { withStandby } from "../model/standby.ts";
import { checkedSpecs } from "../model/validate.ts";
import type { ComposeOptions, ComposeServices } from "./compose/compose.ts";
import { completeAsCompose } from "./compose/defaults.ts";
import { checkMounts } from "./compose/replaced-env.ts";
import type { Draft, ImageSource } from "./draft.ts";
import { packStoredFiles, resolveLocalMounts } from "./local-files.ts";
import { fileError, located, type Origin, Problems, reject, ServiceFileError } from "./problems.ts";
import { relate } from "./relations.ts";
import { readUnitFiles } from "./unit.ts";

export interface ServiceFiles {
  /** With their names from the files. The leader adds the project. */
  readonly specs: readonly ServiceSpec[];
  readonly application: Application;
  /** The project directory, or that of the first file. */
  readonly directory: string;
  /** By service. */
  readonly sources: ReadonlyMap<string, ImageSource>;
  /** The services that have a profile. */
  readonly optional: readonly string[];
  /** By service, the relative paths that are mounted read-only although the file does not say so. */
  readonly unwritablePaths: ReadonlyMap<string, readonly string[]>;
  readonly notes: readonly string[];
  readonly needsEncryption: Origin | undefined;
  /** Adds the file and line to an error about a field of a spec. */
  locate(message: string, at: SpecLocation | undefined): string;
}

/** Without `files`, it reads those that Compose would. Throws ServiceFileError, which lists the problems of all files. */
export async function readServiceFiles(
  files: readonly string[],
  options: ComposeOptions,
): Promise<ServiceFiles> {
  const problems = new Problems();
  const { unit = [], compose = [] } = Object.groupBy(files, (file) => kindOf(file, options));
  const models =
    compose.length > 0 || files.length === 0
      ? (await import("./compose/compose.ts")).readComposeFiles(compose, options, problems)
      : [];
  // The output follows the order of the arguments. Files that only a pod has brought in come last.
  const rank = (file: string): number => (files.includes(file) ? files.indexOf(file) : files.length);
  const drafts = [
    ...readUnitFiles(unit, problems).map((draft) => ({ file: draft.position.file, drafts: [draft] })),
    ...models.map((model) => ({ file: model.inputs.files[0]!, drafts: model.drafts })),
  ]
    .sort((a, b) => rank(a.file) - rank(b.file))
    .flatMap((group) => group.drafts);
  const first = resolve(models[0]?.inputs.files[0] ?? files[0]!);
  const directory = resolve(models[0]?.inputs.directory ?? dirname(first));
  for (const group of Map.groupBy(drafts, ({ volumeScope }) => volumeScope).values())
    resolveLocalMounts(group);
  for (const { drafts: own, replaced } of models)
    for (const file of replaced) for (const draft of own) checkMounts(draft, file);
  problems.throwIfAny();
  if (drafts.length === 0)
    throw fileError(
      { file: files[0] ?? first, line: null },
      "it defines no service; deploy the .container files that use it",
    );
  relate(drafts);
  for (const draft of models.flatMap((model) => model.drafts)) completeAsCompose(draft, drafts);
  const contents = packStoredFiles(drafts);
  problems.throwIfAny();
  const locate: ServiceFiles["locate"] = (message, at) =>
    withPosition(drafts, problems.concealed(message), at);
  const specs = specsOf(drafts, models, problems, locate);
  const selected = withDependencies(options.only ?? [], specs).map(({ name }) => name);
  for (const { missingEnvFiles = [] } of drafts.filter(({ name }) => selected.includes(name)))
    for (const { file, origin } of missingEnvFiles)
      problems.attempt(origin, () => reject(`${file} does not exist`));
  problems.throwIfAny();
  const labelRoutes = drafts.some(hasProxyLabels)
    ? (await import("./labels/translate.ts")).labelRoutesOf(drafts)
    : [];
  const names = options.project
    ? [options.project]
    : [...new Set(models.map(({ name }) => name && projectNameOf(name, problems)))];
  if (names.length > 1) problems.note("the files have different names, so neither name is used");
  const directories = new Set(models.map(({ inputs }) => resolve(inputs.directory)));
  const unsetValues = drafts.flatMap(({ name, unsetValues }) =>
    unsetValues.map((each) => ({ service: name, ...each, isOptional: !problems.isUnset(each.variable) })),
  );
  const application: Application = {
    ...(names.length > 1 || (!names[0] && directories.size > 1)
      ? { otherNames: names.map((name) => name ?? defaultProject) }
      : names[0] && { project: names[0] }),
    ...{ explicit: options.project !== undefined, compose: models.length > 0 },
    source: hash("sha256", `${hostname()} ${models.length > 0 ? first : dirname(first)}`).slice(0, 16),
    directory: (models[0]?.inputs.directoryName ?? basename(directory)).replace(/\p{Cc}/gu, ""),
    path: oneLine(models.length > 0 ? first : dirname(first)),
    profiles: [...new Set(models.flatMap(({ profiles }) => profiles))].slice(0, 32).map(oneLine),
    ...(models.length > 0 && { inputs: inputsOf(models, directory) }),
    ...standbyStatement(models, specs),
    services: [...new Set([...drafts.map(({ name }) => name), ...models.flatMap(({ defined }) => defined)])],
    sharedNetworks: [...new Set(drafts.flatMap(({ sharedNetworks }) => sharedNetworks))],
    expectedData: drafts.flatMap(({ name, expectedData }) =>
      expectedData.map((each) => ({ service: name, ...each })),
    ),
    secrets: [...new Map(drafts.flatMap(({ secretValues }) => [...secretValues]))].map(([name, value]) => ({
      name,
      value,
    })),
    contents,
    ...(unsetValues.length > 0 && { unsetValues }),
    ...(options.only?.length && { only: options.only }),
    ...(labelRoutes.length > 0 && { labelRoutes }),
  };
  const { notes, needsEncryption } = problems;
  const sources = new Map(drafts.map(({ name, source }) => [name, source]));
  return {
    specs,
    application,
    directory,
    optional: models.flatMap(({ optional }) => optional),
    sources,
    unwritablePaths: new Map(drafts.map(({ name, unwritablePaths }) => [name, unwritablePaths])),
    notes,
    needsEncryption,
    locate,
  };
}

function inputsOf(models: readonly ComposeServices[], directory: string): NonNullable<Application["inputs"]> {
  const all = models.map(({ inputs }) => inputs);
  const paths = new Set(
    all.flatMap(({ files, envFiles }) => [...files, ...envFiles].map((file) => resolve(file))),
  );
  if (paths.size > inputFilesMax)
    throw new ServiceFileError([
      `a deploy can name at most ${inputFilesMax} Compose files and env files; use include`,
    ]);
  const namesProject = all.some(
    (each) => each.hasNamedEnvFiles && each.fromFiles.has("COMPOSE_PROJECT_NAME"),
  );
  return {
    files: [...paths].map((path) => ({
      name: oneLine(relative(directory, path).replaceAll(sep, "/")),
      path: oneLine(path),
    })),
    ...(namesProject && { namesProject }),
  };
}

function specsOf(
  drafts: readonly Draft[],
  models: readonly ComposeServices[],
  problems: Problems,
  locate: ServiceFiles["locate"],
): ServiceSpec[] {
  try {
    let specs = checkedSpecs(drafts.map((draft) => draft.toJson()));
    for (const { standby, drafts: own } of models) {
      if (standby === undefined || standby === "off") continue;
      const marked = withStandby(specs, standby);
      const next = specs.map((spec, index) => (own.includes(drafts[index]!) ? marked[index]! : spec));
      if (!next.some((spec) => spec.standby))
        problems.note(
          "Standby has no effect unless an image has a VOLUME: no service mounts a volume, other than databases that replicate themselves",
        );
      specs = checkedSpecs(next);
    }
    return specs;
  } catch (error) {
    if (error instanceof ServiceError)
      throw new ServiceFileError([
        locate(error.message, error.detail.at),
        ...problems.notes.filter((note) => note.startsWith("warning")),
      ]);
    throw error;
  }
}

/** A size that applies to no service leaves the project's standby as it is. */
function standbyStatement(
  models: readonly ComposeServices[],
  specs: readonly ServiceSpec[],
): Pick<Application, "readsStandby" | "removesStandby" | "standby"> {
  if (models.some(({ standby }) => standby === "off")) return { readsStandby: true, removesStandby: true };
  const [stated] = models.flatMap(({ standby }) => (standby && standby !== "off" ? standby : []));
  if (!stated || specs.some(({ standby }) => standby)) return { readsStandby: true };
  return { readsStandby: false, standby: stated };
}

function hasProxyLabels(draft: Draft): boolean {
  const isForProxy = (label: string): boolean => /^(traefik\.(?!enable=false)|caddy[._=])/i.test(label);
  return !draft.ignoresProxyLabels && draft.list<string>("container.labels").some(isForProxy);
}

/** A `resource` is read when a container refers to it. */
function kindOf(file: string, { merges }: ComposeOptions): "unit" | "compose" | "resource" {
  const extension = extname(file).toLowerCase();
  if (/^\.(service|container|pod)$/.test(extension)) return "unit";
  if (/^\.(network|volume|image)$/.test(extension)) return "resource";
  if (merges || /^\.(ya?ml|json)$/.test(extension)) return "compose";
  throw fileError(
    { file, line: null },
    `unknown format; use NAME.service, NAME.container, NAME.pod or a Compose file NAME.yaml${extension ? "" : ", and --service NAME for one service of a file"}`,
  );
}

/** Earlier releases accepted any `name`, so one that is not valid is adjusted. */
function projectNameOf(written: string, problems: Problems): string {
  const plain = written
    .toLowerCase()
    .replace(/[^a-z0-9_-]/g, "")
    .slice(0, 63)
    .replace(/^[_-]+|[_-]+$/g, "");
  const name = isProjectName(plain) ? plain : `app-${plain || hash("sha256", written).slice(0, 8)}`;
  if (name !== written) problems.note(`the project is called ${name}`);
  return name;
}

/** Also replaces the field's path with the key that the file uses. */
function withPosition(drafts: readonly Draft[], message: string, at: SpecLocation | undefined): string {
  const draft = drafts.findLast(({ name }) => name === at?.service || name === localName(at?.service ?? ""));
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

/** For display, within the limits of `Application`. */
function oneLine(text: string): string {
  return text.replace(/\p{Cc}/gu, "").slice(-256);
}
