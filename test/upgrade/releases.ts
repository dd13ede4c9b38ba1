/** The released executables, each built from git history with its own lock file, once per machine. */
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { attempt, must } from "../lab/command.ts";
import { notBuilt } from "../support/built-agent.ts";
import { removeTestTools } from "../support/test-tools.ts";

export const releasedCommits = {
  first: "8cc71c69f19a2201c651fff6dd061c6f864bceef",
  /** The first with `agent init` and services. */
  secured: "85aac275225856d8ad4e9f314cce045ccae68ec5",
  /** The first with `agent upgrade`, projects, volume records, backups, images and routes. */
  projects: "353da77c4083664e0fbb9a32f8f03dfe0e2e8d4a",
  /** 0.4.0, the first with slots, `Primary=`, `StoreAccess=`, the ingress address and deployers. */
  failover: "dba3df002315187abad0bd0156ae17483e5af9d2",
  /** 0.5.0, the first with standbys, operations, project records, budgets and the timeline. */
  standby: "d97b4a60a2852cca54517a022885871d0f82efe0",
};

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
