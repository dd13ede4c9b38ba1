/**
 * Enforces the map of ARCHITECTURE.md: imports point down and form no cycle, and cores are pure. Each rule is also run on a
 * made-up violation, so that a rule which detects nothing fails here.
 */
import { glob, readFile } from "node:fs/promises";
import { isBuiltin } from "node:module";
import { join, posix, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { transform } from "esbuild";
import { test } from "tap";
import { entryPoints } from "./entry-points.ts";

const root = fileURLToPath(new URL("../", import.meta.url));

/**
 * For each folder that has parts, its parts from the highest level down. A part may import those of later levels, and none of its own
 * level. `.` stands for the rest of the folder.
 */
const levels: Record<string, string[][]> = {
  src: [
    ["."],
    ["cli", "ui"],
    ["agent"],
    ["apps"],
    ["cluster"],
    ["units"],
    ["network"],
    ["store"],
    ["host"],
    ["base"],
  ],
  "src/agent": [["."], ["config", "upgrade"], ["migrations"]],
  "src/apps": [["monitoring"], ["traffic"], ["data"], ["replicas"], ["deploy"], ["rollout"], ["spec"]],
  "src/apps/monitoring": [["alerts"], ["health", "logs", "usage"]],
  "src/apps/traffic": [["ingress"], ["balancer", "certificates", "dns", "isolation"]],
  "src/apps/data": [["backup"], ["volumes"]],
  "src/apps/replicas": [["exec", "images", "secrets", "store-access"], ["runtime"], ["driver"]],
  "src/apps/deploy": [["projects", "reboots"], ["services"]],
  "src/apps/rollout": [["controller"], ["operations", "releases", "timeline"]],
  "src/apps/spec": [["formats"], ["model"]],
  "src/cluster": [["status"], ["."], ["trust"], ["records"]],
  "src/units": [["supervisor"], ["."]],
  "src/store": [["server"], ["client"], ["api", "peer"], ["storage"], ["raft", "state"]],
  "src/base": [["previous-release"], ["."]],
};

/** Outside its own folder, a core may import only base, previous-release, the KvClient interface, the service spec and a lower `core` folder. */
const kvInterface = "src/store/state/kv.ts";

/** Packages that a core may use: pure computation, no I/O. */
const corePackages: readonly string[] = ["@noble/hashes", "ipaddr.js"];

/** What a core must get from its events or its ports instead. */
const worldly = [
  "Date.now",
  "Math.random",
  "setTimeout",
  "setInterval",
  "setImmediate",
  "process",
  "performance",
  "fetch",
  "crypto",
  "globalThis",
];

/** The parts that contain a file, outermost first: `src/store/raft/log.ts` is in `store` of `src`, and in `raft` of `src/store`. */
function partsOf(file: string, folder = "src"): { path: string; level: number }[] {
  const rows = levels[folder];
  if (rows === undefined) return [];
  const [first] = file.slice(folder.length + 1).split("/");
  const isNamed = rows.flat().includes(first);
  const isNewTopFolder = folder === "src" && file !== "src/main.ts";
  const name = isNamed || isNewTopFolder ? first : ".";
  const part = { path: posix.join(folder, name), level: rows.findIndex((row) => row.includes(name)) };
  return name === "." ? [part] : [part, ...partsOf(file, part.path)];
}

/** The innermost part that contains a file, relative to src/. */
function folderOf(file: string): string {
  return posix.relative("src", partsOf(file).at(-1).path);
}

/** Compares the files in the outermost folder in which their parts differ. */
function mayImport(file: string, target: string): boolean {
  const targetParts = partsOf(target);
  const depth = partsOf(file).findIndex(({ path }, at) => path !== targetParts[at].path);
  return depth === -1 || partsOf(file)[depth].level < targetParts[depth].level;
}

function isCore(file: string): boolean {
  return /^src\/(store\/(raft|state)|host\/http2|agent\/migrations|base\/previous-release|apps\/spec\/model|.+\/core)\//.test(
    file,
  );
}

/** Every specifier that the text imports, re-exports or names in a type. */
function importsOf(text: string): string[] {
  const forms = [
    /^\s*(?:import|export)\s[^;"']*?\bfrom\s*["']([^"']+)["']/gm,
    /^\s*import\s*["']([^"']+)["']/gm,
    /\b(?:import|require)\(\s*["']([^"']+)["']/g,
  ];
  return forms.flatMap((form) => [...text.matchAll(form)].map((match) => match[1] ?? ""));
}

/** What is wrong with the imports of `file`, one line each. */
function wrongImports(file: string, text: string, dependencies: readonly string[]): string[] {
  const from = folderOf(file);
  return importsOf(text).flatMap((specifier) => {
    if (!specifier.startsWith(".")) return wrongPackage(file, specifier, dependencies);
    const target = posix.join(posix.dirname(file), specifier);
    if (!target.startsWith("src/")) return [`${file} leaves src/ for ${specifier}`];
    const to = folderOf(target);
    if (!mayImport(file, target))
      return [`${file} imports ${target}: no import may lead from ${from} to ${to}`];
    const isPure =
      to === "base" ||
      to === "base/previous-release" ||
      target === kvInterface ||
      (isCore(target) && (from === to || to === "apps/spec/model" || target.includes("/core/")));
    return isCore(file) && !isPure ? [`${file} is in a core and imports ${target}`] : [];
  });
}

/** The entry of `entryPoints` that an import uses: null if it needs none, and undefined if there is none. */
function entryPointOf(file: string, target: string): string | null | undefined {
  const folder = Object.keys(entryPoints).find((each) => target.startsWith(`${each}/`));
  // These put the others together.
  const isComposing = /^src\/(main\.ts$|agent\/|cli\/|ui\/)/.test(file);
  if (!folder || file.startsWith(`${folder}/`) || isComposing || isCore(target)) return null;
  return entryPoints[folder]
    .map((name) => `${folder}/${name}`)
    .find((path) => (path.endsWith("/") ? target.startsWith(path) : target === path));
}

/** Import cycles, each as a chain of files. Type-only and dynamic imports count. */
function cyclesOf(files: ReadonlyMap<string, string>): string[] {
  const cycles: string[] = [];
  const finished = new Set<string>();
  const visit = (file: string, chain: readonly string[]): void => {
    if (finished.has(file)) return;
    if (chain.includes(file)) {
      cycles.push([...chain.slice(chain.indexOf(file)), file].join(" -> "));
      return;
    }
    for (const specifier of importsOf(files.get(file) ?? ""))
      if (specifier.startsWith(".")) visit(posix.join(posix.dirname(file), specifier), [...chain, file]);
    finished.add(file);
  };
  for (const file of files.keys()) visit(file, []);
  return cycles;
}

function wrongPackage(file: string, specifier: string, dependencies: readonly string[]): string[] {
  const core = isCore(file);
  if (isBuiltin(specifier)) {
    if (!specifier.startsWith("node:")) return [`${file} imports ${specifier} without node:`];
    return core ? [`${file} is in a core and imports ${specifier}`] : [];
  }
  const name = specifier
    .split("/")
    .slice(0, specifier.startsWith("@") ? 2 : 1)
    .join("/");
  if (!dependencies.includes(name))
    return [`${file} imports ${name}, which is not in build/bundled/package.json`];
  return core && !corePackages.includes(name) ? [`${file} is in a core and imports ${name}`] : [];
}

/**
 * The worldly names that the code really refers to. esbuild replaces free names by marks, which respects scopes: a
 * method or a local called `process` is no hit, nor is one in a comment or a string.
 */
async function worldlyNames(text: string): Promise<string[]> {
  const mark = (name: string) => `worldly_${name.replace(".", "_")}`;
  const define = Object.fromEntries(worldly.map((name) => [name, mark(name)]));
  const { code } = await transform(text, { loader: "ts", define, minifyWhitespace: true });
  const used = worldly.filter((name) => new RegExp(`\\b${mark(name)}\\b`).test(code));
  return /\bnew Date(\(\)|[;,)\]}])/.test(code) ? [...used, "new Date()"] : used;
}

/** Top-level variables that can change: they would be shared by all agents of a process. */
function mutableState(text: string): string[] {
  return [...text.matchAll(/^(?:export )?(?:let|var) (\w+)/gm)].map((match) => match[1] ?? "");
}

/** The versions of the CNI specification look like ours. */
const foreignVersions = /^src\/network\/core\/cni\//;

/** The releases that the text names, in code or comments, by version or by commit. */
function releasesIn(file: string, text: string): string[] {
  if (/^src\/(agent\/migrations|base\/previous-release)\//.test(file) || foreignVersions.test(file))
    return [];
  // Other programs have versions such as 0.18.1, so the pattern takes only those that end in 0.
  const versions = /(?<![\w.])v?0\.[1-9]\d*\.0(?!\.?\d)|\brelease 0\.\d+|Before0\d/gi;
  const commits = /\b(8cc71c6|85aac27|353da77|dba3df0|d97b4a6|511b6f4)/g;
  return [...text.matchAll(versions), ...text.matchAll(commits)].map(([found]) => found);
}

const manifest = JSON.parse(await readFile(join(root, "package.json"), "utf8"));
const bundled = JSON.parse(await readFile(join(root, "build/bundled/package.json"), "utf8"));
const dependencies = Object.keys(bundled.dependencies);
const sources = new Map<string, string>();
for await (const path of glob("src/**/*.{ts,tsx}", { cwd: root })) {
  sources.set(path.replaceAll(sep, "/"), await readFile(join(root, path), "utf8"));
}

test("every import points down the map", async (t) => {
  t.ok(sources.size > 10, "the sources were found");
  const unknown = [...sources.keys()].filter((file) => partsOf(file).some(({ level }) => level < 0));
  t.same(unknown, [], "each file belongs to a folder of the map");
  for (const stray of ["src/extra/a.ts", "src/apps/extra/a.ts", "src/apps/data/a.ts", "src/store/a.ts"])
    t.equal(partsOf(stray).at(-1).level, -1, `${stray} would not`);
  t.same(
    [...sources].flatMap(([file, text]) => wrongImports(file, text, dependencies)),
    [],
  );
});

test("a wrong import is detected, whatever its form", async (t) => {
  const violations: Array<[file: string, text: string, found: RegExp]> = [
    [
      "src/store/raft/log.ts",
      'import { Store } from "../state/store.ts";',
      /from store\/raft to store\/state/,
    ],
    [
      "src/store/raft/log.ts",
      'import type { Store } from "../state/kv.ts";',
      /from store\/raft to store\/state/,
    ],
    ["src/units/core/engine.ts", 'import {\n  a,\n  b,\n} from "../../store/state/mvcc.ts";', /in a core/],
    ["src/units/core/engine.ts", 'import { Units } from "../shell/units.ts";', /in a core/],
    ["src/network/shell/a.ts", 'await import("../../units/shell/units.ts");', /from network to units/],
    ["src/units/shell/a.ts", 'import "../supervisor/host/a.ts";', /from units to units\/supervisor/],
    [
      "src/apps/spec/model/a.ts",
      'import type { V } from "../../rollout/controller/core/a.ts";',
      /from apps\/spec\/model to/,
    ],
    [
      "src/apps/traffic/dns/open.ts",
      'import "../balancer/open.ts";',
      /from apps\/traffic\/dns to apps\/traffic\/balancer/,
    ],
    [
      "src/apps/traffic/dns/core/a.ts",
      'import { A } from "../../../rollout/controller/shell/a.ts";',
      /in a core/,
    ],
    ["src/apps/spec/model/spec.ts", 'import { readFile } from "node:fs";', /in a core/],
    [
      "src/store/state/apply.ts",
      'export * from "../storage/level/level.ts";',
      /from store\/state to store\/storage/,
    ],
    ["src/host/clock.ts", 'import "../store/api/listener.ts";', /from host to store\/api/],
    ["src/base/ids.ts", 'type T = import("../store/raft/entry.ts").Entry;', /from base to store\/raft/],
    ["src/agent/agent.ts", 'import { notes } from "../../../shared/notes.ts";', /leaves src/],
    ["src/network/core/diff.ts", 'import { isIP } from "node:net";', /in a core/],
    ["src/host/a.ts", 'import fs from "fs";', /without node:/],
    ["src/units/core/a.ts", 'import pino from "pino";', /in a core/],
    ["src/store/api/a.ts", 'import { test } from "tap";', /not in build\/bundled\/package.json/],
  ];
  for (const [file, text, found] of violations)
    t.match(wrongImports(file, text, dependencies), [found], text);

  const fine: Array<[file: string, text: string]> = [
    ["src/units/core/registry.ts", 'import type { KvClient } from "../../store/state/kv.ts";'],
    ["src/store/storage/level/db.ts", 'import { Level } from "level";'],
    ["src/store/api/v3/kv.ts", 'import { decodePut } from "../../state/wire/messages.ts";'],
  ];
  for (const [file, text] of fine) t.same(wrongImports(file, text, dependencies), [], text);
});

test("neighbours use a folder through its entry points", async (t) => {
  const imports = [...sources].flatMap(([file, text]) =>
    importsOf(text)
      .filter((specifier) => specifier.startsWith("."))
      .map((specifier) => posix.join(posix.dirname(file), specifier))
      .map((target) => ({ file, target, entry: entryPointOf(file, target) })),
  );
  t.same(
    imports.filter(({ entry }) => entry === undefined).map(({ file, target }) => `${file} imports ${target}`),
    [],
  );
  const used = new Set(imports.map(({ entry }) => entry));
  const listed = Object.entries(entryPoints).flatMap(([folder, names]) =>
    names.map((name) => `${folder}/${name}`),
  );
  t.same(
    listed.filter((path) => !used.has(path)),
    [],
    "every entry point is in use",
  );
  t.equal(
    entryPointOf("src/units/shell/a.ts", "src/store/storage/wal/wal.ts"),
    undefined,
    "a violation is detected",
  );
});

test("there is no import cycle", async (t) => {
  t.same(cyclesOf(sources), []);
  const files = new Map([
    ["src/a.ts", 'import { b } from "./b.ts";'],
    ["src/b.ts", 'const c = await import("./c.ts");'],
    ["src/c.ts", 'import type { A } from "./a.ts";'],
  ]);
  t.same(
    cyclesOf(files),
    ["src/a.ts -> src/b.ts -> src/c.ts -> src/a.ts"],
    "a cycle through a type is detected",
  );
});

test("other subsystems get a host's state from host-state.ts", async (t) => {
  const evidence = /\.(conditionOf|silences|hasFailedProbe|presumedUp|answering\.has)\b|table\.isUnreachable/;
  t.same(
    [...sources.keys()].filter((file) => folderOf(file) !== "units" && evidence.test(sources.get(file))),
    [],
  );
  t.match('cluster.table.conditionOf(id, now) === "gone"', evidence);
});

test("test/unit mirrors src", async (t) => {
  const folders = new Set([...sources.keys()].map(posix.dirname));
  const strays: string[] = [];
  for await (const file of glob("**/*.test.ts", { cwd: join(root, "test/unit") })) {
    const folder = `src/${posix.dirname(file)}`;
    if (![...folders].some((each) => `${each}/`.startsWith(`${folder}/`))) strays.push(file);
  }
  t.same(strays, []);
});

test("a core reads no clock, draws no randomness, does no I/O", async (t) => {
  const found: string[] = [];
  for (const [file, text] of sources) {
    if (!isCore(file)) continue;
    for (const name of await worldlyNames(text)) found.push(`${file} uses ${name}`);
  }
  t.same(found, []);
});

test("a worldly name is seen, and only where it is one", async (t) => {
  for (const name of worldly) t.same(await worldlyNames(`export const a = () => ${name};`), [name]);
  t.same(await worldlyNames("export const a = () => new Date();"), ["new Date()"]);
  t.same(await worldlyNames("export const later = (f: () => void) => setTimeout(f, 5);"), ["setTimeout"]);
  t.same(await worldlyNames("export function a(process: number) { return process; } // Date.now"), []);
  t.same(await worldlyNames('export const a = (b: { fetch: string }) => b.fetch + "process";'), []);
});

test("no module keeps state that can change", async (t) => {
  t.same(
    [...sources].flatMap(([file, text]) => mutableState(text).map((name) => `${file}: ${name}`)),
    [],
  );
  t.same(mutableState("let count = 0;\nexport let other;\nfunction f() {\n  let local = 1;\n}"), [
    "count",
    "other",
  ]);
});

test("only the migrations and the code for the previous release name a release", async (t) => {
  t.same(
    [...sources].flatMap(([file, text]) => releasesIn(file, text).map((found) => `${file}: ${found}`)),
    [],
  );
  const violations = [
    "// Clients before 0.5.0 need this.",
    'if (version === "0.6.0") return;',
    "/** Absent in release 0.4. */",
    "export function isServerBefore06() {}",
    'const a = "such as 85aac275; upgrade it";',
  ];
  for (const text of violations) {
    t.equal(releasesIn("src/cli/a.ts", text).length, 1, text);
    t.same(releasesIn("src/agent/migrations/001-a.ts", text), []);
    t.same(releasesIn("src/base/previous-release/a.ts", text), []);
  }
  t.same(releasesIn("src/cli/a.ts", 'const a = ["10.5.0.0/16", "0.0.0.0", "etcd 3.5.0", 0.5];'), []);
});

test("ARCHITECTURE.md gives a reason for every dependency", async (t) => {
  const text = await readFile(join(root, "ARCHITECTURE.md"), "utf8");
  const names = Object.keys({
    ...bundled.dependencies,
    ...manifest.devDependencies,
    ...bundled.optionalDependencies,
  });
  t.ok(names.length > 0);
  t.same(
    names.filter((name) => !text.includes(name)),
    [],
  );
});
