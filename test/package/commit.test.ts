/** The commit in `agent version`, for each form in which the sources can arrive. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import { commitOf } from "../../build/commit.ts";
import { root } from "../../build/platform.ts";
import { must } from "../lab/command.ts";
import { builtExecutable, notBuilt } from "../support/built-agent.ts";
import { builtVersion } from "../support/next-release.ts";

test("the commit of a source tree", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "argosy-commit-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const shell = (script: string) => must(["env", "-C", directory, "sh", "-ec", script, root]);
  const commit = (path: string, env = {}) => commitOf(join(directory, path), ["src"], env);

  await shell(
    `mkdir src build; touch src/a README; cp "$0/.gitattributes" .; echo '$Format:%H$' >build/archive-commit`,
  );
  t.equal(await commit("."), null, "without git");
  t.equal(await commit(".", { ARGOSY_COMMIT: "0123456789abcdef" }), "01234567");
  await t.rejects(commit(".", { ARGOSY_COMMIT: "main" }), /invalid ARGOSY_COMMIT "main"/);

  await shell("git init -q; git add .; git -c user.name=test -c user.email=test@localhost commit -qm test");
  const head = (await shell("git rev-parse HEAD")).slice(0, 8);
  for (const [change, path, expected] of [
    ["true", ".", head],
    ["echo more >README; touch notes", ".", head],
    ["echo more >src/a", ".", `${head}-dirty`],
    ["touch src/new", ".", `${head}-dirty`],
    ["git archive --prefix=archive/ HEAD | tar x", "archive", head],
    ["mkdir copy; cp -r src build copy", "copy", null],
  ]) {
    await shell(`git reset -q --hard; git clean -qfd; ${change}`);
    t.equal(await commit(path), expected, change);
  }
});

test("the version stays the second word of one line, and has its own field", {
  skip: notBuilt,
}, async (t) => {
  const { version, commit } = JSON.parse(await must([builtExecutable, "version", "--output=json"]));
  t.equal(version, builtVersion);
  t.match(String(commit), /^([0-9a-f]{8}(-dirty)?|null)$/);
  t.equal(await must([builtExecutable, "version"]), `agent ${version} (commit ${commit ?? "unknown"})\n`);
});
