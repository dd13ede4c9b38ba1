/** What the client knows about a release: its git commit and message, and a failure before the cluster has accepted it. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { ClientFailure } from "../../apps/rollout/releases/core/views.ts";
import { likelyProject, type ProjectNames, type ReleaseOrigin } from "../../apps/spec/model/application.ts";
import { deployProject } from "../../apps/spec/model/grant.ts";
import { AgentError } from "../../base/errors.ts";
import { isProjectName } from "../../cluster/trust/core/project-patterns.ts";
import { ownGrant } from "../access/own-grant.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments } from "../command.ts";
import { usageError } from "../errors.ts";

const textLengthMax = 200;
const gitMs = 5000;
const reportMs = 5000;

/** Throws CliError. */
export function messageOf(given: Arguments): string | undefined {
  const message = given.maybe("message");
  if (message !== undefined && (message.length > textLengthMax || /\p{Cc}/u.test(message)))
    throw usageError(`--message must be one line of at most ${textLengthMax} characters`);
  return message;
}

/** `directory` has the deploy's files. */
export async function originOf(directory: string, message: string | undefined): Promise<ReleaseOrigin> {
  const commit = await commitOf(directory).catch(() => undefined);
  return { ...(commit && { commit }), ...(message && { message }) };
}

/** Undefined where the files do not tell. A deployer's grant comes before the directory's name. */
export async function expectedProject(names: ProjectNames, client: ApiClient): Promise<string | undefined> {
  const grant = names.project === undefined && (await ownGrant(client));
  return grant ? deployProject(grant, undefined) : likelyProject(names);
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

/**
 * A pipeline rolls back after any failed deploy. Unless the cluster knows of the failure, that would undo the last good release. The
 * deploy's own error matters more, so this reports none.
 */
export async function reportFailure(
  { failure, release, ...names }: ProjectNames & { failure: ClientFailure; release: ReleaseOrigin },
  connect: () => ApiClient | Promise<ApiClient>,
): Promise<void> {
  if (names.project !== undefined && !isProjectName(names.project)) return;
  try {
    const client = await connect();
    const name = await expectedProject(names, client);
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
