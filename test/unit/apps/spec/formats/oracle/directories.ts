/** Generates a tree of Compose files and env files, with a command line. Each file leaves a trace in the result if it is read. */
import { posix } from "node:path";
import type { SeededRandom } from "../../../../../support/random.ts";

export interface Invocation {
  readonly files: Record<string, string>;
  /** Like all paths of `files`, relative to the root of the tree. */
  readonly workingDirectory: string;
  readonly environment: Record<string, string>;
  readonly composeFiles: string[];
  readonly envFiles: string[];
  readonly profiles: string[];
  readonly project: string | undefined;
  readonly projectDirectory: string | undefined;
}

const directories = ["top", "top/My.App", "top/My.App/_deploy", "top/other-2"];
const composeNames = [
  "compose.yaml",
  "compose.yml",
  "docker-compose.yml",
  "docker-compose.yaml",
  "compose.override.yaml",
  "compose.override.yml",
  "docker-compose.override.yaml",
  "docker-compose.override.yml",
  "prod.yaml",
];
const envNames = [".env", "a.env", "b.env"];
const profiles = ["debug", "tools"];

function composeText(path: string, random: SeededRandom): string {
  const id = path.replace(/\W/g, "_");
  const name = random.pick([null, null, null, null, "", "named", `n-\${A:-none}`]);
  const environment = {
    [id]: "read",
    LAST: id,
    ...Object.fromEntries(
      ["A", "B", "C", "COMPOSE_PROJECT_NAME"].map((each) => [each, `\${${each}:-unset}`]),
    ),
  };
  const services = {
    web: { image: "web", environment, env_file: "service.env" },
    ...Object.fromEntries(profiles.map((each) => [each, { image: each, profiles: [each] }])),
  };
  return JSON.stringify({ ...(name !== null && { name }), services });
}

export function generateInvocation(random: SeededRandom): Invocation {
  const workingDirectory = random.pick(directories);
  const fromHere = (path: string): string => posix.relative(workingDirectory, path) || ".";
  const existing = (names: string[], chance: number): string[] =>
    directories.flatMap((each) => names.filter(() => random.chance(chance)).map((name) => `${each}/${name}`));
  const composePaths = ["top/base.yaml", ...existing(composeNames, 0.25)];
  const envPaths = ["top/base.env", ...existing(envNames, 0.7)];
  const some = (all: string[]): string[] => [...new Set([random.pick(all), random.pick(all)])];

  const variablesOf = (place: string, chance: number): Record<string, string> => {
    const id = place.toLowerCase().replace(/\W/g, "");
    const separator = random.pick([":", ":", ","]);
    const groups = [
      { A: `a${id}` },
      { B: `b${id}` },
      { COMPOSE_PROJECT_NAME: random.chance(0.8) ? `p${id}` : "" },
      { COMPOSE_PROFILES: random.pick(["debug", "debug, tools", "*", ""]) },
      {
        COMPOSE_FILE: some(composePaths).map(fromHere).join(separator),
        ...(separator !== ":" && { COMPOSE_PATH_SEPARATOR: separator }),
      },
      { COMPOSE_ENV_FILES: some(envPaths).map(fromHere).join() },
      { COMPOSE_DISABLE_ENV_FILE: random.pick(["1", "true", "0", "false"]) },
    ];
    return Object.assign({}, ...groups.filter(() => random.chance(chance)));
  };
  const envText = (path: string): string => {
    const lines = Object.entries(variablesOf(path, 0.35)).map(([name, value]) => `${name}=${value}\n`);
    return lines.join("") + (random.chance(0.5) ? `C=\${A:-no}/\${B:-no}/\${C:-no}\n` : "");
  };

  return {
    files: Object.fromEntries([
      ...directories.map((each) => [`${each}/service.env`, `DIRECTORY=${each}\n`]),
      ...composePaths.map((path) => [path, composeText(path, random)]),
      ...envPaths.map((path) => [path, envText(path)]),
    ]),
    workingDirectory,
    environment: variablesOf("shell", 0.12),
    composeFiles: random.chance(0.3) ? some(composePaths).map(fromHere) : [],
    envFiles: random.chance(0.3) ? some(envPaths).map(fromHere) : [],
    profiles: random.chance(0.2) ? some(profiles) : [],
    project: random.chance(0.15) ? "flag" : undefined,
    projectDirectory: random.chance(0.2) ? fromHere(random.pick(directories)) : undefined,
  };
}
