/** What the client knows about a release: its git commit and message, and a failure before the cluster has accepted it. */
import { execFile } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import type { ClientFailure } from "../../apps/releases/core/views.ts";
import type { ReleaseOrigin } from "../../apps/spec/application.ts";
import { deployProject } from "../../apps/spec/grant.ts";
import { isProjectName } from "../../apps/spec/names.ts";
import { AgentError } from "../../base/errors.ts";
import { ownGrant } from "../access/own-grant.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments } from "../command.ts";
import { usageError } from "../errors.ts";
import type { Terminal } from "../terminal.ts";

const textLengthMax = 200;
const gitMs = 5000;
const reportMs = 5000;

/** `file` is one of the deploy's files. Throws CliError. */
export async function originOf(file: string, given: Arguments): Promise<ReleaseOrigin> {
  const message = given.maybe("message");
  if (message !== undefined && (message.length > textLengthMax || /\p{Cc}/u.test(message)))
    throw usageError(`--message must be one line of at most ${textLengthMax} characters`);
  const commit = await commitOf(dirname(file)).catch(() => undefined);
  return { ...(commit && { commit }), ...(message && { message }) };
}

/** Rejects without git, and outside a repository. Files that git does not track count as changes, because a build can use them. */
async function commitOf(directory: string): Promise<ReleaseOrigin["commit"]> {
  const git = async (...words: string[]): Promise<string> =>
    (await promisify(execFile)("git", ["--no-optional-locks", "-C", directory, ...words], { timeout: gitMs }))
      .stdout;
  const [id = "", subject = ""] = (await git("log", "-1", "--no-show-signature", "--format=%H%n%s")).split(
    "\n",
  );
  if (!/^[0-9a-f]{40,64}$/.test(id)) return undefined;
  const changes = await git("status", "--porcelain", "--untracked-files=normal").catch(() => "unknown");
  const line = subject
    .replaceAll(/\p{Cc}/gu, " ")
    .slice(0, textLengthMax)
    .toWellFormed();
  return { id, subject: line, isDirty: changes !== "" };
}

/** The project of files that cannot be read as a whole. */
export function guessProject(
  files: readonly string[],
  given: Arguments,
  terminal: Terminal,
): string | undefined {
  const search = (file: string, pattern: RegExp): string | undefined => {
    const found = statSync(file, { throwIfNoEntry: false });
    return found?.isFile() && found.size <= 2 ** 20
      ? pattern.exec(readFileSync(file, "utf8"))?.[1]
      : undefined;
  };
  const envFile = given.maybe("env-file") ?? join(dirname(files[0]!), ".env");
  try {
    const name =
      given.maybe("project") ||
      terminal.environment.COMPOSE_PROJECT_NAME ||
      search(envFile, /^\s*(?:export +)?COMPOSE_PROJECT_NAME *[=:] *(\S+)/m) ||
      files.map((file) => search(file, /^\uFEFF?name:[ \t]*(\S+)/m)).findLast(Boolean);
    return name?.replaceAll(/["']/g, "");
  } catch {
    return undefined;
  }
}

/**
 * A pipeline rolls back after any failed deploy. Unless the cluster knows of the failure, that would undo the last good release. The
 * deploy's own error matters more, so this reports none.
 */
export async function reportFailure(
  {
    project,
    failure,
    release,
  }: { project: string | undefined; failure: ClientFailure; release: ReleaseOrigin },
  connect: () => ApiClient | Promise<ApiClient>,
): Promise<void> {
  if (project !== undefined && !isProjectName(project)) return;
  try {
    const client = await connect();
    const grant = project === undefined && (await ownGrant(client));
    const name = grant ? deployProject(grant, undefined) : project;
    if (name === undefined) return;
    await client.call("POST /argosy/v1/projects/:name/releases", {
      params: { name },
      body: { failure, release },
      timeoutMs: reportMs,
    });
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
  }
}
