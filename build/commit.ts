/** The commit that `agent version` shows. */
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";

const run = promisify(execFile);

/** Fixed, because git's own abbreviation depends on the clone, and the build must not. */
const digits = 8;

/**
 * The abbreviated commit of the tree in `directory`, or null if it is unknown. It ends in `-dirty` if git finds changed or new files
 * under `inputs`. Without git, it comes from $ARGOSY_COMMIT or from the file that `git archive` fills in (gitattributes(5), export-subst).
 */
export async function commitOf(
  directory: string,
  inputs: readonly string[],
  env: NodeJS.ProcessEnv,
): Promise<string | null> {
  const checkedOut = await checkedOutCommit(directory, inputs).catch(() => null);
  if (checkedOut !== null) return checkedOut;
  const { ARGOSY_COMMIT: given } = env;
  if (!given) return abbreviate(await readFile(join(directory, "build/archive-commit"), "utf8"));
  const commit = abbreviate(given);
  if (commit === null)
    throw new Error(`invalid ARGOSY_COMMIT "${given}"; set it to the output of git rev-parse HEAD`);
  return commit;
}

async function checkedOutCommit(directory: string, inputs: readonly string[]): Promise<string | null> {
  const git = async (...words: string[]): Promise<string> =>
    (await run("git", ["--no-optional-locks", ...words], { cwd: directory })).stdout.trim();
  // Sources that were unpacked inside another repository do not have that repository's commit.
  if ((await git("rev-parse", "--show-prefix")) !== "") return null;
  const changes = await git("status", "--porcelain", "--untracked-files=normal", "--", ...inputs);
  return abbreviate((await git("rev-parse", "HEAD")) + (changes === "" ? "" : "-dirty"));
}

function abbreviate(text: string): string | null {
  const [, hash = "", suffix = ""] = /^([0-9a-f]+)(-dirty)?$/.exec(text.trim()) ?? [];
  return hash.length < digits ? null : hash.slice(0, digits) + suffix;
}
