/** Builds with a script in the place of podman. */
import { spawnSync } from "node:child_process";
import { chmodSync } from "node:fs";
import { test } from "tap";

const engine = new URL("../../../src/cli/image/engine.ts", import.meta.url);
const race = "checking if cached image exists from a previous build: getting top layer info: layer not known";

for (const [name, error, failures, builds, status] of [
  ["a build survives the removal of another image", race, 1, 2, 0],
  ["a damaged cache fails in the end", race, 9, 3, 1],
  ["a failed step is not repeated", "building at STEP 2: exit status 1", 1, 1, 1],
])
  test(name, async (t) => {
    const cwd = t.testdir({
      podman: `#!/bin/sh
[ "$1" = build ] || exit 0
echo started | tee -a builds
[ $(wc -l <builds) -gt ${failures} ] || { echo "Error: ${error}" >&2; exit 125; }`,
    });
    chmodSync(`${cwd}/podman`, 0o755);
    const script = `import { buildImage } from "${engine}";
      await buildImage("podman", "app", { context: ".", args: {}, labels: {} });`;
    const env = { ...process.env, PATH: `${cwd}:${process.env.PATH}` };
    const result = spawnSync(process.execPath, ["-e", script], { cwd, env, encoding: "utf8" });
    t.has(result, { status, stdout: "" });
    t.equal(result.stderr.match(/^started$/gm).length, builds);
    t.match(result.stderr, error, "podman's error is shown");
  });
