/** The released executable, built from git history with its own lock file and cached in dist/released. */
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { attempt, must } from "../lab/command.ts";
import { notBuilt } from "../support/built-agent.ts";

const commit = "8cc71c69f19a2201c651fff6dd061c6f864bceef";
const root = fileURLToPath(new URL("../../", import.meta.url));
const cache = join(root, "dist/released", commit);

export const releasedExecutable = join(cache, "agent");

const buildScript = `set -eu -o pipefail
test ! -e "$2/agent" || exit 0
source=$(mktemp -d); trap 'rm -rf "$source"' EXIT
git -C "$0" archive "$1" | tar -x -C "$source"
node "$source/build/run.mjs" build
cp "$source/dist/agent" "$2/agent.next" && mv "$2/agent.next" "$2/agent"`;

/** The reason to skip the upgrade tests, or false once both executables exist. A build that fails is an error. */
async function prepare(): Promise<string | false> {
  if (notBuilt || existsSync(releasedExecutable)) return notBuilt;
  if ((await attempt(["git", "-C", root, "cat-file", "-e", `${commit}^{commit}`])).code !== 0)
    return `the released commit ${commit.slice(0, 7)} is not in this checkout: use a clone with full git history`;
  mkdirSync(cache, { recursive: true });
  // Test files run in parallel, and only the first should build.
  await must(["flock", join(cache, "lock"), "bash", "-c", buildScript, root, commit, cache]);
  return false;
}

export const noRelease = await prepare();
