/**
 * Compares our reading of service files with that of docker-compose and of Quadlet's generator.
 * ARGOSY_SERVICE_FILES names a further directory. The column `file` of its index.tsv, if it has one, selects the files.
 */
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { test } from "tap";
import { ServiceFileError } from "../../../../../src/apps/spec/formats/problems.ts";
import { readServiceFiles } from "../../../../../src/apps/spec/formats/read.ts";
import { composeFacts } from "./oracle/compose.ts";
import { ourFacts, skip } from "./oracle/facts.ts";
import { quadletFacts } from "./oracle/quadlet.ts";

async function disagreements(root: string, names: string[], variables = {}): Promise<string[]> {
  const files = names.map((name) => join(root, name));
  const environment = { HOME: "/home/user", PWD: "/srv/app", ...variables };
  const read = await readServiceFiles(files, { environment, merges: true });
  const ours = new Set(ourFacts(read));
  const theirs = new Set(
    read.application.compose
      ? composeFacts(files, root, environment)
      : quadletFacts(
          dirname(files[0]),
          root,
          read.specs.map(({ name }) => name),
        ),
  );
  return [...ours.symmetricDifference(theirs)]
    .sort()
    .map((fact) => `${ours.has(fact) ? "ours" : "theirs"}: ${fact}`);
}

test("the fixtures are read as their own tools read them", { skip }, async (t) => {
  const root = resolve(import.meta.dirname, "../../../../support/service-files/oracle");
  for (const [names, variables] of [
    ["compose/options.yaml", { TOKEN: "t0ken" }],
    ["compose/values.yaml", { BOTH: "shell" }],
    ["compose/base.yaml"],
    ["compose/base.yaml", { COMPOSE_PROFILES: "debug" }],
    ["compose/base.yaml compose/override.yaml"],
    ["quadlet/options.container"],
    ["quadlet/arguments.container"],
    ["quadlet/shop.pod"],
    ["quadlet/sidecar.container"],
  ])
    t.strictSame(
      await disagreements(root, names.split(" "), variables).catch(({ message }) => [message]),
      [],
      names,
    );
});

function filesIn(root: string): string[] {
  if (!existsSync(join(root, "index.tsv"))) return globSync("**/*.{yml,yaml,container}", { cwd: root });
  const [header, ...rows] = readFileSync(join(root, "index.tsv"), "utf8")
    .trim()
    .split("\n")
    .map((line) => line.split("\t"));
  return rows.map((row) => row[header.indexOf("file")]);
}

const further = process.env.ARGOSY_SERVICE_FILES;
if (further)
  test(`the files in ${further}`, { skip, timeout: 0 }, async (t) => {
    for (const name of filesIn(further))
      try {
        t.strictSame(await disagreements(resolve(further), [name]), [], name);
      } catch (error) {
        if (!(error instanceof ServiceFileError || error.status)) throw error;
        t.pass(name, { skip: error.status ? "the oracle rejects it" : "we reject it" });
      }
  });
