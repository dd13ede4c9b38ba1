/**
 * --env-file replaces .env only for interpolation. A service that reads .env itself would still get its values, such as the keys of
 * staging in production. Compose allows that. Here it is an error, unless the named files have the same values.
 */
import { resolve, sep } from "node:path";
import type { Draft } from "../draft.ts";
import { readComposeEnvFile, readPodmanEnvFile } from "../env-files.ts";
import { Problems, reject, ServiceFileError } from "../problems.ts";
import { type ComposeInputs, defaultEnvFiles, readEnvFiles } from "./inputs.ts";
import type { ComposeValue } from "./value.ts";

export interface ReplacedEnvFile {
  /** Absolute. */
  readonly path: string;
  /** Its variables that the named files lack, or give another value. There is at least one. */
  readonly names: readonly string[];
  /** The last of the named files. */
  readonly replacement: string;
}

/** The .env files that would have been read without --env-file. */
export function replacedEnvFiles(inputs: ComposeInputs): ReplacedEnvFile[] {
  if (!inputs.hasNamedEnvFiles) return [];
  const files = [inputs.directory, "."].flatMap(defaultEnvFiles).map((file) => resolve(file));
  return [...new Set(files)].flatMap((path) => {
    const names = replacedNames(path, inputs);
    return names.length > 0 ? { path, names, replacement: inputs.envFiles.at(-1)! } : [];
  });
}

function replacedNames(path: string, { fromFiles, variables }: ComposeInputs): string[] {
  const fromShell = (name: string): string | undefined =>
    variables(name) === fromFiles.get(name) ? undefined : variables(name);
  try {
    const own = readEnvFiles([path], fromShell, new Problems());
    return [...own].flatMap(([name, value]) => (fromFiles.get(name) === value ? [] : name));
  } catch (error) {
    // A service that reads the file reports the error itself.
    if (error instanceof ServiceFileError) return [];
    throw error;
  }
}

/** Rejects the value that is being read. */
export function rejectReplaced({ replacement }: ReplacedEnvFile, name: string, advice: string): never {
  reject(
    `it would get ${name} from .env, although the variables are to come from ${replacement}; ${advice}. To share the values of .env on purpose, name it as the first --env-file`,
  );
}

function adviceFor(written: string, { replacement }: ReplacedEnvFile): string {
  return `write ${written}, and add ENV_FILE=${replacement} to ${replacement}`;
}

const projectVariable = "COMPOSE_PROJECT_NAME";
const chosenFile = `\${ENV_FILE:-.env}`;

/** `draft` has been read from `service`. */
export function checkEnvFileKey(service: ComposeValue, draft: Draft, replaced: ReplacedEnvFile): void {
  const final = draft.list<{ name: string; value: string }>("container.environment");
  const files = service.kind === "mapping" ? service.entries().get("env_file") : undefined;
  files?.attempt((list) => {
    for (const item of list.oneOrMore()) {
      const { path, format } = item.shortFor("path", "required", "format");
      if (!path || resolve(path.path()) !== replaced.path) continue;
      const own = format
        ? readPodmanEnvFile(replaced.path, item.variables, item.problems)
        : readComposeEnvFile(replaced.path, item.variables, new Map(), new Problems());
      const leaked = final.find(
        ({ name, value }) =>
          replaced.names.includes(name) && value === own?.get(name) && value !== item.variables(name),
      );
      if (leaked) rejectReplaced(replaced, leaked.name, adviceFor(`env_file: ${chosenFile}`, replaced));
    }
  });
}

/** For the top-level `secrets` and `configs`. */
export function checkDeclaredFiles(declared: ComposeValue, replaced: ReplacedEnvFile): void {
  for (const each of declared.kind === "mapping" ? declared.entries().values() : [])
    (each.kind === "mapping" ? each.entries().get("file") : undefined)?.attempt((file) => {
      if (resolve(file.path()) === replaced.path)
        rejectReplaced(replaced, replaced.names[0]!, adviceFor(`file: ${chosenFile}`, replaced));
    });
}

/** The mounts of `draft` have been resolved. A directory that has become a volume carries no files. */
export function checkMounts(draft: Draft, replaced: ReplacedEnvFile): void {
  for (const { path, volume, origin } of draft.localMounts) {
    const isStored = draft.storedFiles.some(({ target }) => target === volume.target);
    draft.problems.attempt(origin, () => {
      if (resolve(path) === replaced.path)
        rejectReplaced(replaced, replaced.names[0]!, adviceFor(`./${chosenFile} as the source`, replaced));
      if (isStored && replaced.path.startsWith(resolve(path) + sep))
        rejectReplaced(replaced, replaced.names[0]!, "mount only what the service needs, or rename .env");
    });
  }
}

/** A copy of a target's env file may still name the original as ENV_FILE. The service then has the other project's name and secrets. */
export function checkOwnProject(service: ComposeValue, draft: Draft, inputs: ComposeInputs): void {
  const own = inputs.hasNamedEnvFiles && inputs.fromFiles.get(projectVariable);
  const other = draft
    .list<{ name: string; value: string }>("container.environment")
    .find(({ name, value }) => name === projectVariable && value !== own && value !== inputs.variables(name));
  if (!own || !other || service.kind !== "mapping") return;
  service
    .entries()
    .get("env_file")
    ?.attempt(() =>
      reject(
        `it would get the variables of the project ${other.value}, although this is ${own}; name ${inputs.envFiles.at(-1)} here, or in its ENV_FILE`,
      ),
    );
}
