/**
 * `npm run check-dependencies`: fails if Node is outdated or a bundled library has an advisory, or if either check cannot run. Newer
 * libraries are only listed. It is a release step and not a test, because its result changes without a commit.
 */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { bundledPackages } from "./licenses.ts";
import { archOf, root } from "./platform.ts";

type Versions = Readonly<Record<string, string>>;

interface Audit {
  readonly message?: string;
  readonly vulnerabilities?: Readonly<
    Record<string, { readonly severity: string; readonly nodes: readonly string[] }>
  >;
}

const manifest = "build/bundled/package.json";
const timeoutMs = 120_000;
const pinned: Readonly<Record<"dependencies" | "optionalDependencies", Versions>> = JSON.parse(
  readFileSync(root + manifest, "utf8"),
);
const compareVersions = new Intl.Collator("en", { numeric: true }).compare;

function npm(...words: string[]): string {
  return spawnSync("npm", words, { cwd: root, encoding: "utf8", timeout: timeoutMs }).stdout?.trim() ?? "";
}

function outdated(name: string, version: string, newest: string | undefined): string[] {
  if (!newest) throw new Error(`cannot get the newest version of ${name}`);
  return compareVersions(version, newest) < 0
    ? [`${name} is ${version}; update it to ${newest} in ${manifest}`]
    : [];
}

/** Uses Node's own list, because its npm packages appear some time after a security release. */
async function checkNode(): Promise<string[]> {
  const url = `${process.env.NODEJS_ORG_MIRROR ?? "https://nodejs.org/dist"}/index.json`;
  const response = await fetch(url, { signal: AbortSignal.timeout(timeoutMs) }).catch(() => null);
  if (!response?.ok) throw new Error(`cannot download ${url}`);
  const releases = (await response.json()) as { version: string }[];
  const versions = releases.map(({ version }) => version.slice(1)).sort(compareVersions);
  return Object.entries(pinned.optionalDependencies).flatMap(([name, version]) => {
    const newest = versions.findLast((each) => each.split(".")[0] === version.split(".")[0]);
    return outdated(name, version, newest);
  });
}

async function checkLibraries(): Promise<string[]> {
  return Object.entries(pinned.dependencies).flatMap(([name, version]) =>
    outdated(name, version, npm("view", name, "version", "--prefer-online")),
  );
}

async function checkAdvisories(): Promise<string[]> {
  // The bundled libraries are development dependencies. In offline mode, npm reports no advisories.
  const audit: Audit = JSON.parse(npm("audit", "--json", "--include=dev", "--offline=false") || "{}");
  if (!audit.vulnerabilities) throw new Error(`npm audit failed (${audit.message ?? "no report"})`);
  const bundled = bundledPackages(archOf(process.arch));
  return Object.entries(audit.vulnerabilities)
    .filter(([, { nodes }]) => nodes.some((path) => bundled.includes(join(root, path))))
    .map(
      ([name, { severity }]) => `${name} has an advisory of ${severity} severity; run npm audit for the fix`,
    );
}

const checks = { Node: checkNode, Libraries: checkLibraries, Advisories: checkAdvisories };
for (const [title, check] of Object.entries(checks)) {
  const problems = await check().catch((error: Error) => [
    `not checked: ${error.message}; repeat this with access to nodejs.org and the npm registry`,
  ]);
  for (const problem of problems) console.error(`${title}: ${problem}`);
  if (problems.length === 0) console.log(`${title}: ok`);
  else if (check !== checkLibraries) process.exitCode = 1;
}
