/**
 * Chooses the files and variables of a Compose project, in the order of docker-compose:
 *
 * 1. The variables of the shell. No file changes one that is set.
 * 2. The files of --env-file, or else of COMPOSE_ENV_FILES, of which a later one wins. Without them, the .env of the project
 *    directory as far as the arguments tell it, or else of the working directory.
 * 3. The Compose files: the arguments, or else COMPOSE_FILE, or else the nearest default file with its override.
 * 4. If step 2 had no named files, the .env of the project directory, which is known by now. It changes no variable that is set.
 */
import { existsSync, realpathSync, statSync } from "node:fs";
import { basename, delimiter, dirname, isAbsolute, join, resolve } from "node:path";
import { readComposeEnvFile } from "../env-files.ts";
import type { Variables } from "../interpolate.ts";
import { fileError, type Problems, ServiceFileError } from "../problems.ts";

export interface InputOptions {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** From --env-file. */
  readonly envFiles?: readonly string[] | undefined;
  /** From --project-directory. */
  readonly projectDirectory?: string | undefined;
  /** From -p. */
  readonly project?: string | undefined;
}

export interface ComposeInputs {
  readonly files: readonly string[];
  /** Relative paths in the files start here, and it names a project that has no other name. */
  readonly directory: string;
  readonly directoryName: string;
  /** Those that were read. */
  readonly envFiles: readonly string[];
  /** The user has named the env files, so they take the place of .env. */
  readonly hasNamedEnvFiles: boolean;
  /** The variables of the env files, also those that the shell overrides. */
  readonly fromFiles: ReadonlyMap<string, string>;
  readonly variables: Variables;
}

/** Neither an argument nor a variable names a file, and the search has found none. */
export class NoComposeFile extends ServiceFileError {}

const standardInput = "/dev/stdin";
const envFilesMax = 32;
const defaultFiles = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const overrideFiles = [
  "compose.override.yml",
  "compose.override.yaml",
  "docker-compose.override.yml",
  "docker-compose.override.yaml",
];

/** `named` are the Compose files among the arguments. Throws ServiceFileError. */
export function chooseInputs(
  named: readonly string[],
  options: InputOptions,
  problems: Problems,
): ComposeInputs {
  const { environment, project, projectDirectory } = options;
  if (projectDirectory !== undefined && !isDirectory(projectDirectory))
    throw fileError({ file: projectDirectory, line: null }, "no such directory; check --project-directory");
  const fromFiles = new Map<string, string>();
  const envFiles: string[] = [];
  const variables: Variables = (name) => {
    if (name === "COMPOSE_PROJECT_NAME" && project) return project;
    return Object.hasOwn(environment, name) ? environment[name] : fromFiles.get(name);
  };
  const read = (files: readonly string[]): void => {
    const found = readEnvFiles(files, variables, problems);
    for (const [name, value] of found) if (!fromFiles.has(name)) fromFiles.set(name, value);
    envFiles.push(...files);
  };
  const readDefault = (directory: string): void => {
    const isRead = envFiles.some((file) => resolve(file) === resolve(directory, ".env"));
    if (!isRead && !isDefaultDisabled(variables)) read(defaultEnvFiles(directory));
  };

  const namedEnvFiles = namedEnvFilesOf(options);
  const hasNamedEnvFiles = namedEnvFiles.length > 0;
  if (hasNamedEnvFiles) read(namedEnvFiles);
  else readDefault(projectDirectory ?? directoryOf(named));
  // A .env can disable itself, and then only its settings of Compose count.
  if (!hasNamedEnvFiles && isDefaultDisabled(variables))
    for (const name of fromFiles.keys()) if (!name.startsWith("COMPOSE_")) fromFiles.delete(name);
  const files = named.length > 0 ? named : unnamedFiles(projectDirectory ?? ".", variables);
  const directory = projectDirectory ?? directoryOf(files);
  if (!hasNamedEnvFiles) readDefault(directory);
  return {
    files: files.map((file) => (file === "-" ? standardInput : file)),
    directory,
    directoryName: basename(resolve(workingDirectory(environment.PWD), directory)),
    envFiles,
    hasNamedEnvFiles,
    fromFiles,
    variables,
  };
}

/** A later file wins. In values, `outer` takes precedence over the files. Throws ServiceFileError. */
export function readEnvFiles(
  files: readonly string[],
  outer: Variables,
  problems: Problems,
): Map<string, string> {
  const found = new Map<string, string>();
  for (const file of files)
    if (!readComposeEnvFile(file, outer, found, problems))
      throw fileError({ file, line: null }, "no such file");
  return found;
}

/** The .env of a directory, if it has one. Python projects often have a directory of that name. */
export function defaultEnvFiles(directory: string): string[] {
  const file = join(directory, ".env");
  return existsSync(file) && !isDirectory(file) ? [file] : [];
}

/** The file that Compose merges into the default file of this directory. */
export function overrideIn(directory: string): string | undefined {
  return firstIn(directory, overrideFiles);
}

/** Like Compose, keeps a symbolic link in the shell's path, so that a link such as `current` names the same project for every release. */
function workingDirectory(ofShell: string | undefined): string {
  const isCurrent =
    ofShell !== undefined &&
    isAbsolute(ofShell) &&
    existsSync(ofShell) &&
    realpathSync(ofShell) === realpathSync(".");
  return isCurrent ? ofShell : ".";
}

function namedEnvFilesOf({ envFiles = [], environment }: InputOptions): readonly string[] {
  const files =
    envFiles.length > 0 ? envFiles : (environment.COMPOSE_ENV_FILES ?? "").split(",").filter(Boolean);
  if (files.length > envFilesMax)
    throw new ServiceFileError([`a deploy can have at most ${envFilesMax} env files; combine some`]);
  return files;
}

function isDefaultDisabled(variables: Variables): boolean {
  const value = variables("COMPOSE_DISABLE_ENV_FILE") || "false";
  if (/^(1|t|true)$/i.test(value)) return true;
  if (/^(0|f|false)$/i.test(value)) return false;
  throw new ServiceFileError(["COMPOSE_DISABLE_ENV_FILE must be true or false"]);
}

function directoryOf(files: readonly string[]): string {
  return dirname(files.find((file) => file !== "-") ?? ".");
}

function unnamedFiles(start: string, variables: Variables): string[] {
  const listed = variables("COMPOSE_FILE");
  if (listed) {
    const files = listed.split(variables("COMPOSE_PATH_SEPARATOR") || delimiter);
    const missing = files.find((file) => file !== "-" && !existsSync(file));
    if (missing === undefined) return files;
    throw new ServiceFileError([
      `COMPOSE_FILE names ${JSON.stringify(missing)}, which does not exist; its paths start at the working directory`,
    ]);
  }
  for (let directory = start; ; directory = join(directory, "..")) {
    const found = firstIn(directory, defaultFiles);
    const override = overrideIn(directory);
    if (found) return override ? [found, override] : [found];
    if (resolve(directory) === resolve(directory, ".."))
      throw new NoComposeFile(["there is no compose.yaml here or in a parent directory"]);
  }
}

function firstIn(directory: string, names: readonly string[]): string | undefined {
  return names.map((name) => join(directory, name)).find(existsSync);
}

function isDirectory(path: string): boolean {
  return existsSync(path) && statSync(path).isDirectory();
}
