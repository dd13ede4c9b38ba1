/** Reads the files of every command that takes Compose files. apps/spec/formats/compose/inputs.ts has the rules for choosing them. */
import { readFileSync, statSync } from "node:fs";
import { devNull } from "node:os";
import { basename, dirname, resolve } from "node:path";
import {
  type ComposeInputs,
  chooseInputs,
  defaultEnvFiles,
  type InputOptions,
  NoComposeFile,
  overrideIn,
} from "../../apps/spec/formats/compose/inputs.ts";
import { Problems, ServiceFileError } from "../../apps/spec/formats/problems.ts";
import { readServiceFiles, type ServiceFiles } from "../../apps/spec/formats/read.ts";
import { decodeTextFile } from "../../base/text-file.ts";
import type { Arguments } from "../command.ts";
import { usageError } from "../errors.ts";
import { checkProjectName } from "../service/names.ts";
import type { Terminal } from "../terminal.ts";

function namedFiles(given: Arguments): string[] {
  return [...given.list("file"), ...given.list("compose-file")];
}

/** Throws CliError. */
function inputOptionsOf(given: Arguments, { environment }: Terminal): InputOptions {
  const envFiles = given.list("env-file");
  // Node reads the argument of any --env-file before the agent starts, which leaves a pipe empty.
  const irregular = envFiles.find(
    (file) => file !== devNull && statSync(file, { throwIfNoEntry: false })?.isFile() === false,
  );
  if (irregular !== undefined)
    throw usageError(
      `--env-file: ${irregular} is not a regular file; pass the variables in the environment instead`,
    );
  const project = given.maybe("project");
  if (project !== undefined) checkProjectName(project);
  return { environment, envFiles, project, projectDirectory: given.maybe("project-directory") };
}

/** Throws ServiceFileError and CliError. */
export async function readFiles(given: Arguments, terminal: Terminal): Promise<ServiceFiles> {
  const named = namedFiles(given);
  const isDefaultFile = named.length === 1 && /^(docker-)?compose\.ya?ml$/.test(basename(named[0]!));
  const override = isDefaultFile && overrideIn(dirname(named[0]!));
  if (override) terminal.complain(`agent: note: ${override} is not used; to merge it, name it too`);
  try {
    return await readServiceFiles(named, {
      ...inputOptionsOf(given, terminal),
      merges: given.list("compose-file").length > 0,
      profiles: given.list("profile"),
      only: given.list("service").flatMap((names) => names.split(",")),
    });
  } catch (error) {
    if (!(error instanceof NoComposeFile)) throw error;
    throw usageError(`agent deploy: missing argument <file>, and ${error.message}; see agent deploy --help`);
  }
}

interface Guess {
  readonly project?: string;
  readonly compose: boolean;
  /** The project directory. */
  readonly directory: string;
}

/** What can be told of files that cannot be read as a whole. */
export function guessProject(given: Arguments, terminal: Terminal): Guess {
  const options = inputOptionsOf(given, terminal);
  const named = namedFiles(given);
  let inputs: ComposeInputs | undefined;
  try {
    inputs = chooseInputs(named, options, new Problems());
  } catch (error) {
    if (!(error instanceof ServiceFileError)) throw error;
  }
  const files = inputs?.files ?? named;
  const variable = inputs
    ? inputs.variables("COMPOSE_PROJECT_NAME")
    : options.project || options.environment.COMPOSE_PROJECT_NAME || projectInEnvFiles(options, named);
  const project = variable || lastMatch(files, /^name:[ \t]*(\S+)/m);
  return {
    ...(project && { project }),
    compose: files.some((file) => /\.(ya?ml|json)$/i.test(file)),
    directory: resolve(inputs?.directory ?? dirname(named[0] ?? ".")),
  };
}

/** For env files that have an error, or that name a missing Compose file. */
function projectInEnvFiles({ envFiles = [] }: InputOptions, named: readonly string[]): string | undefined {
  const files = envFiles.length > 0 ? envFiles : defaultEnvFiles(dirname(named[0] ?? "."));
  return lastMatch(files, /^\s*(?:export +)?COMPOSE_PROJECT_NAME *[=:] *(\S+)/m);
}

function lastMatch(files: readonly string[], pattern: RegExp): string | undefined {
  const search = (file: string): string | undefined => {
    try {
      const found = statSync(file);
      return found.isFile() && found.size <= 2 ** 20
        ? pattern.exec(decodeTextFile(readFileSync(file)))?.[1]
        : undefined;
    } catch {
      return undefined;
    }
  };
  return files.map(search).findLast(Boolean)?.replaceAll(/["']/g, "");
}
