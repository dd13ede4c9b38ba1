/** The executable of the previous release, built from git history with its own lock file, once per machine. */
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { attempt, must } from "../lab/command.ts";
import { notBuilt } from "../support/built-agent.ts";
import { removeTestTools } from "../support/test-tools.ts";

export const previousCommit = "511b6f49990d8e0992c70fb76785b9bab87a9c1b";

const root = fileURLToPath(new URL("../../", import.meta.url));

const buildScript = `set -eu -o pipefail
put() { mkdir -p "$2"; cp "$1" "$2/agent.next"; mv "$2/agent.next" "$2/agent"; }
if [ ! -e "$2/agent" ]; then
  source=$(mktemp -d); trap 'rm -rf "$source"' EXIT
  git -C "$0" archive "$1" | tar -x -C "$source"
  if [ "$4" = true ] && cp -al "$0/node_modules" "$source"; then
    touch -r "$source/node_modules/.package-lock.json" "$source/package-lock.json"
  else
    (cd "$source" && rm -rf node_modules && ${removeTestTools})
  fi
  npm_config_prefer_offline=true node "$source/build/run.mjs" build
  put "$source/dist/agent" "$2"
fi
test -e "$3/agent" || put "$2/agent" "$3"`;

/** True if this checkout locks every package of the commit to the same content, so that hard links can replace `npm ci`. */
async function hasPackagesOf(commit: string): Promise<boolean> {
  const ours = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")).packages;
  const theirs = JSON.parse(await must(["git", "-C", root, "show", `${commit}:package-lock.json`])).packages;
  return Object.keys(theirs).every((path) => path in ours && ours[path].integrity === theirs[path].integrity);
}

/** `skip` is the reason to skip the tests, or false once this executable and dist/agent exist. A build that fails is an error. */
export async function release(commit: string): Promise<{ executable: string; skip: string | false }> {
  const cache = join(homedir(), ".cache/argosy-test/released", commit);
  // Lab hosts always see the checkout, but not a home directory on another file system.
  const copy = join(root, "dist/released", commit);
  const executable = join(copy, "agent");
  if (notBuilt || existsSync(executable)) return { executable, skip: notBuilt };
  if ((await attempt(["git", "-C", root, "cat-file", "-e", `${commit}^{commit}`])).code !== 0) {
    const skip = `the released commit ${commit.slice(0, 7)} is not in this checkout: use a clone with full git history`;
    return { executable, skip };
  }
  mkdirSync(cache, { recursive: true });
  const canLink = await hasPackagesOf(commit);
  // Test files run in parallel, and only the first should build.
  await must([
    "flock",
    join(cache, "lock"),
    "bash",
    "-c",
    buildScript,
    root,
    commit,
    cache,
    copy,
    `${canLink}`,
  ]);
  return { executable, skip: false };
}
