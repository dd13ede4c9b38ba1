/** Which files, variables and name a deploy uses, from its flags on. docker-compose is the oracle. */
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { ServiceFileError } from "../../../../../src/apps/spec/formats/problems.ts";
import { likelyProject } from "../../../../../src/apps/spec/model/application.ts";
import { isUsageError } from "../../../../../src/base/errors.ts";
import { Arguments } from "../../../../../src/cli/command.ts";
import { guessProject, readFiles } from "../../../../../src/cli/deploy/files.ts";
import { seededRandom } from "../../../../support/random.ts";
import { repetitions } from "../../../../support/repetitions.ts";
import { directoryWith } from "../../replicas/images/mock-registry.ts";
import { generateInvocation, type Invocation } from "./oracle/directories.ts";
import { run, skip } from "./oracle/facts.ts";

const home = process.cwd();

function enter(t, files: Record<string, string>, directory: string): void {
  process.chdir(join(directoryWith(t, files), directory));
  t.teardown(() => process.chdir(home));
}

const read = (flags = {}, environment = {}) =>
  readFiles(new Arguments(flags), { environment, complain: () => {} });

const variablesOf = ({ container }) =>
  Object.fromEntries(container.environment.map(({ name, value }) => [name, value]));

async function ourReading(given: Invocation) {
  const flags = {
    "compose-file": given.composeFiles,
    "env-file": given.envFiles,
    "project-directory": given.projectDirectory,
    profile: given.profiles,
    project: given.project,
  };
  try {
    const { specs, application } = await read(flags, given.environment);
    return {
      name: likelyProject(application),
      services: specs.map(({ name }) => name).sort(),
      variables: variablesOf(specs.find(({ name }) => name === "web")),
    };
  } catch (error) {
    if (error instanceof ServiceFileError || isUsageError(error)) return "rejected";
    throw error;
  }
}

function theirReading(given: Invocation) {
  const words = Object.entries({
    "--file": given.composeFiles,
    "--env-file": given.envFiles,
    "--project-directory": given.projectDirectory,
    "--profile": given.profiles,
    "--project-name": given.project,
  }).flatMap(([flag, values]) => [values ?? []].flat().flatMap((value) => [flag, value]));
  try {
    const output = run("bin/docker-compose", [...words, "config", "--format", "json"], given.environment);
    const { name, services } = JSON.parse(output);
    return { name, services: Object.keys(services).sort(), variables: services.web.environment };
  } catch (error) {
    if (error.status) return "rejected";
    throw error;
  }
}

test("generated directories, flags and variables are read as by docker-compose", { skip }, async (t) => {
  const count = Number(process.env.ARGOSY_INPUT_SEEDS ?? repetitions(100));
  let accepted = 0;
  t.setTimeout(count * 5000);
  for (let seed = 1; seed <= count; seed++) {
    const given = generateInvocation(seededRandom(seed));
    enter(t, given.files, given.workingDirectory);
    const theirs = theirReading(given);
    t.strictSame(await ourReading(given), theirs, `seed ${seed}`, { given });
    if (theirs !== "rejected") accepted++;
  }
  t.ok(accepted > count * 0.7, `${accepted} of ${count} are valid`);
});

const web = (keys: string, rest = "") => `services:\n  web:\n    image: web\n    ${keys}\n${rest}`;
const targets = {
  "shop/.env": "KEY=test\nREGION=eu\n",
  "shop/production.env": "COMPOSE_PROJECT_NAME=live\nKEY=live\nREGION=eu\nENV_FILE=production.env\n",
  "shop/other.env": "REGION=eu\n",
};

test("a service cannot read values of a .env that --env-file replaces", async (t) => {
  const production = ["production.env"];
  const leak = /would get KEY from .env, although the variables are to come from \w+.env; /;
  const cases = [
    [
      web("env_file: .env"),
      production,
      /write env_file: \${ENV_FILE:-.env}, and add ENV_FILE=production.env/,
    ],
    [web("env_file: [production.env, ../shop/.env]"), production, leak],
    [web("env_file: [{path: .env, required: false, format: raw}]"), production, leak],
    [web("env_file: .env"), ["other.env"], leak],
    [web("env_file: .env"), [".env", "production.env"], leak],
    [web("volumes: [./.env:/app/.env]"), production, leak],
    [web("volumes: [.:/app:ro]"), production, leak],
    [web("secrets: [env]", "secrets: {env: {file: .env}}"), production, leak],
    [web("configs: [env]", "configs: {env: {file: ./.env}}"), production, leak],
    ["include: [part.yaml]\nservices: {}", ["other.env"], leak],
    [web("env_file: .env"), [], /^test$/],
    [web("env_file: .env"), [".env", "other.env"], /^test$/],
    [web("env_file: [.env, production.env]"), production, /^live$/],
    [web(`env_file: .env\n    environment: [KEY]`), production, /^live$/],
    [web(`env_file: \${ENV_FILE:-.env}`), production, /^live$/],
    ["include: [part.yaml]\nservices: {}", production, /^live$/],
  ];
  for (const [text, envFiles, wanted] of cases) {
    const part = web(`environment: ["KEY=\${KEY}"]`);
    enter(t, { ...targets, "shop/compose.yaml": text, "shop/part.yaml": part }, "shop");
    const outcome = await read({ "env-file": envFiles }).then(
      ({ specs }) => variablesOf(specs[0]).KEY,
      ({ message }) => message,
    );
    t.match(outcome, wanted, `${text} with ${envFiles}`);
  }
});

test("the inputs have the same names from any working directory", async (t) => {
  enter(
    t,
    { ...targets, "shop/compose.yaml": web(""), "shop/compose.override.yml": web(""), "shop/a/b": "" },
    "shop/a",
  );
  const names = ({ application }) => application.inputs.files.map(({ name }) => name);
  t.same(names(await read()), ["compose.yaml", "compose.override.yml", ".env"]);
  const target = await read({ "env-file": ["../production.env"], "compose-file": ["../compose.yaml"] });
  t.same(names(target), ["compose.yaml", "production.env"]);
  t.match(target.application, { project: "live", inputs: { namesProject: true } });
});

test("bad inputs get an error, and the failure still finds its project", async (t) => {
  enter(
    t,
    { "shop/compose.yaml": "[", "shop/a.env": "COMPOSE_PROJECT_NAME=live\nCOMPOSE_FILE=gone.yaml" },
    "shop",
  );
  await t.rejects(read({ "env-file": ["a.env"] }), /COMPOSE_FILE names "gone.yaml", which does not exist/);
  await t.rejects(read({}, { COMPOSE_ENV_FILES: "gone.env" }), /gone.env: no such file/);
  await t.rejects(read({}, { COMPOSE_DISABLE_ENV_FILE: "maybe" }), /must be true or false/);
  await t.rejects(read({ "project-directory": "gone" }), /gone: no such directory/);
  await t.rejects(read({ "env-file": Array(33).fill("a.env") }), /at most 32 env files/);
  const guess = (flags) => likelyProject(guessProject(new Arguments(flags), { environment: {} }));
  t.equal(guess({ "env-file": ["a.env"] }), "live");
});

test("a link to a release's directory names the project", async (t) => {
  enter(t, { "r1/compose.yaml": "services: {web: {build: .}}" }, "r1");
  const link = join(process.cwd(), "../current");
  symlinkSync("r1", link);
  const { application, specs } = await read({ "env-file": ["/dev/null"] }, { PWD: link });
  t.same([application.directory, specs[0].container.image], ["current", "localhost/current-web"]);
  t.equal((await read({}, { PWD: home })).application.directory, "r1", "an outdated $PWD");
});

test("a copied target does not read the file of the original", async (t) => {
  const target = (project: string) =>
    `COMPOSE_PROJECT_NAME=${project}\nENV_FILE=staging.env\nKEY=${project}\n`;
  const files = {
    "a/compose.yaml": `services: {web: {image: a, env_file: "\${ENV_FILE}"}}`,
    "a/staging.env": target("staging"),
    "a/production.env": target("shop"),
  };
  enter(t, files, "a");
  await t.resolves(read({ "env-file": ["staging.env"] }));
  await t.resolves(read({ "env-file": ["staging.env"], project: "pr-1" }));
  await t.rejects(
    read({ "env-file": ["production.env"] }),
    /variables of the project staging, although this is shop/,
  );
});
