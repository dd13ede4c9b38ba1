/**
 * From the settings of a service to one launch: who it runs as, its environment and arguments, where its output goes. What is
 * wrong with the host (an unknown user, a directory that cannot be made) becomes the exit status that systemd gives for it.
 */

import { isUtf8 } from "node:buffer";
import { access, constants, glob, readFile } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf, messageOf } from "../../../base/errors.ts";
import { originalEnvironment } from "../../../base/runtime-variables.ts";
import { decodeTextFile, undecodable } from "../../../base/text-file.ts";
import { ownOomScore } from "../../../host/oom-score.ts";
import { type Account, type Accounts, readAccounts } from "../../../host/processes/accounts.ts";
import { type Command, searchPath } from "../core/directives/command.ts";
import { processEnvironment } from "../core/directives/environment.ts";
import { parseEnvironmentFile } from "../core/directives/environment-file.ts";
import type { Assignment, ExecSettings, OutputSetting } from "../core/directives/exec-settings.ts";
import { argvOf } from "../core/directives/variables.ts";
import { makeDirectories } from "./exec-directories.ts";
import {
  exitStatus,
  type Identity,
  type Launch,
  type Output,
  type PassedSockets,
  SetupFailure,
} from "./launch.ts";
import { kernelLimits } from "./resource-limits.ts";

export interface CommandContext {
  readonly id: number;
  readonly exec: ExecSettings;
  readonly command: Command;
  /** Variables that only the supervisor knows: INVOCATION_ID, MAINPID ... */
  readonly variables: ReadonlyMap<string, string>;
  readonly groupFiles: readonly string[];
  readonly gate: string | null;
  /** The unit's log. */
  readonly log: string;
  readonly sockets: PassedSockets;
  /** RootDirectory= applies. */
  readonly rooted: boolean;
  /** Reports a problem in an environment file. */
  readonly warn: (fields: object, message: string) => void;
}

export async function launchOf(context: CommandContext): Promise<Launch> {
  const { exec, command } = context;
  const full = command.privileges === "full";
  const base: Launch = {
    id: context.id,
    path: command.path,
    argv: command.words,
    environment: [],
    groupFiles: context.groupFiles,
    gate: context.gate,
    sockets: context.sockets,
    input: exec.standardInput.type === "file" ? exec.standardInput.path : "/dev/null",
    ...outputsOf(exec, context.log),
    identity: null,
    workingDirectory: exec.workingDirectory,
    rootDirectory: context.rooted && !full ? exec.rootDirectory : null,
    networkNamespace: exec.networkNamespacePath ?? undefined,
    resolvConf: exec.resolvConfPath ?? undefined,
    umask: exec.umask,
    nice: exec.nice,
    oomScoreAdjust: exec.oomScoreAdjust ?? (ownOomScore() < 0 ? 0 : null),
    limits: await kernelLimits(exec.limits),
    ignoreSigpipe: exec.ignoreSigpipe,
    noNewPrivileges: exec.noNewPrivileges && !full,
    failure: null,
  };
  try {
    return { ...base, ...(await personal(context, base.rootDirectory)) };
  } catch (error) {
    if (error instanceof SetupFailure) return { ...base, failure: error.status };
    throw error;
  }
}

/** What depends on User= and the files of the host. */
async function personal(
  { exec, command, variables, warn }: CommandContext,
  rootDirectory: string | null,
): Promise<Partial<Launch>> {
  const accounts = await readAccounts();
  const account = exec.user === null ? null : accounts.user(exec.user);
  if (account === undefined) throw new SetupFailure(exitStatus.user);
  const identity = identityOf(exec, accounts, account);
  const owner = { uid: identity?.uid ?? 0, gid: identity?.gid ?? 0 };
  const directories = await makeDirectories(exec.directories, owner);
  const given = new Map([["PATH", searchPath.join(":")], ...localeOf(), ...directories]);
  for (const [name, value] of account ? personOf(account) : []) given.set(name, value);
  for (const [name, value] of variables) given.set(name, value);
  const files = await environmentFiles(exec, warn);
  const environment = processEnvironment(exec, { given, inherited: originalEnvironment(), files });
  const home = account?.home ?? process.env.HOME ?? "/root";
  const { path, optional } = exec.workingDirectory;
  return {
    path: await findProgram(command.path, exec, rootDirectory),
    argv: argvOf(command, environment),
    environment: [...environment].map(([name, value]) => `${name}=${value}`),
    identity: command.privileges === "unit" ? identity : null,
    workingDirectory: { path: path === "~" ? home : path, optional },
  };
}

function identityOf(exec: ExecSettings, accounts: Accounts, account: Account | null): Identity | null {
  if (account === null && exec.group === null && exec.supplementaryGroups.length === 0) return null;
  const gidOf = (name: string): number => {
    const gid = accounts.gid(name);
    if (gid === undefined) throw new SetupFailure(exitStatus.group);
    return gid;
  };
  const gid = exec.group === null ? (account?.gid ?? process.getgid!()) : gidOf(exec.group);
  const own = account ? accounts.groupsOf(account.name) : [];
  const groups = new Set([gid, ...own, ...exec.supplementaryGroups.map(gidOf)]);
  return { uid: account?.uid ?? process.getuid!(), gid, groups: [...groups] };
}

function personOf({ name, home, shell }: Account): Array<[string, string]> {
  return Object.entries({ USER: name, LOGNAME: name, HOME: home, SHELL: shell });
}

function localeOf(): Array<[string, string]> {
  return process.env.LANG ? [["LANG", process.env.LANG]] : [];
}

/** In order; a missing one refuses the command unless it is optional. */
async function environmentFiles(exec: ExecSettings, warn: CommandContext["warn"]): Promise<Assignment[][]> {
  const files: Assignment[][] = [];
  for (const { path, optional } of exec.environmentFiles) {
    for (const file of await filesLike(path)) {
      try {
        files.push(await readEnvironmentFile(file, warn));
      } catch (error) {
        if (!optional || errnoOf(error) !== "ENOENT")
          warn({ file, problem: messageOf(error) }, "failed to read environment file");
        // systemd has no status of its own for this; the start fails for want of a resource.
        if (!optional) throw new SetupFailure(exitStatus.exec);
      }
    }
  }
  return files;
}

/** Like systemd, refuses the whole file if a value is not text. Reports one line of each kind, since a unit may restart in a loop. */
async function readEnvironmentFile(file: string, warn: CommandContext["warn"]): Promise<Assignment[]> {
  const bytes = await readFile(file);
  const text = decodeTextFile(bytes);
  const reported = new Set<string>();
  const assignments = parseEnvironmentFile(text, (line, problem) => {
    if (!reported.has(problem)) warn({ file, line, problem }, "possible syntax error in environment file");
    reported.add(problem);
  });
  const invalid = assignments.find(
    ({ value }) => value.includes("\0") || (value.includes(undecodable) && !isUtf8(bytes)),
  );
  if (!invalid) return assignments;
  const line =
    text
      .split("\n")
      .findIndex((each) => each.trimStart().startsWith(invalid.name) && /[\0\ufffd]/.test(each)) + 1;
  throw new Error(
    `${line > 0 ? `line ${line}: ` : ""}the value of ${invalid.name} is not valid UTF-8 text; save the file as UTF-8`,
  );
}

async function filesLike(pattern: string): Promise<string[]> {
  if (!/[*?[]/.test(pattern)) return [pattern];
  const files: string[] = [];
  for await (const file of glob(pattern)) files.push(file);
  return files.length > 0 ? files.sort() : [pattern];
}

/** A bare name that is nowhere stays as it is, and cannot be executed. */
async function findProgram(path: string, exec: ExecSettings, root: string | null): Promise<string> {
  if (path.includes("/")) return path;
  for (const directory of exec.execSearchPath.length > 0 ? exec.execSearchPath : searchPath) {
    const candidate = join(directory, path);
    const problem = await access(join(root ?? "/", candidate), constants.X_OK).then(() => null, errnoOf);
    if (problem === null) return candidate;
  }
  return `/nonexistent/${path}`;
}

function outputsOf(exec: ExecSettings, log: string): { output: Output; errors: Output } {
  const output = outputOf(exec.standardOutput, log) ?? { path: "/dev/null", mode: "append" };
  const errors = outputOf(exec.standardError, log) ?? "same";
  return { output, errors };
}

/** Undefined: inherited. */
function outputOf(setting: OutputSetting, log: string): Output | undefined {
  if (setting.type === "journal") return { log };
  if (setting.type === "file") return { path: setting.path, mode: setting.mode };
  if (setting.type === "null") return { path: "/dev/null", mode: "append" };
  return undefined;
}
