/** Has anything changed since the executable was made? Told by content, so a fresh checkout with old times is not fooled. */
import { createHash } from "node:crypto";
import { access, glob, readFile, writeFile } from "node:fs/promises";
import process from "node:process";
import { commitOf } from "./commit.ts";
import { root } from "./platform.ts";

/** Where a build says what it is doing: one line each. */
export type Report = (line: string) => void;

const patterns = [
  "src/**/*.{ts,tsx,css,html,svg,json}",
  "build/**/*.ts",
  "package.json",
  "package-lock.json",
  "sea-config.json",
  "tsconfig.json",
];

/** The commit of the sources. Changes to tests and documentation do not make it dirty. */
export function sourceCommit(): Promise<string | null> {
  const inputs = patterns.map((pattern) => pattern.replace(/\/.*/, ""));
  return commitOf(root, inputs, process.env);
}

/** SHA-256 over all that the executable is made from, including the commit that it shows. */
export async function sourceDigest(commit: string | null): Promise<string> {
  const files: string[] = [];
  for await (const file of glob(patterns, { cwd: root })) files.push(file);
  const hash = createHash("sha256").update(`${commit}\0`);
  for (const file of files.sort()) hash.update(`${file}\0`).update(await readFile(`${root}${file}`));
  return hash.digest("hex");
}

/** Records that `output` was made from the sources with this digest. */
export async function writeStamp(output: string, digest: string): Promise<void> {
  await writeFile(stampPath(output), digest);
}

/** Whether `output` exists and was made from the sources as they are now. */
export async function isCurrent(output: string): Promise<boolean> {
  try {
    await access(`${root}${output}`);
    return (await readFile(stampPath(output), "utf8")) === (await sourceDigest(await sourceCommit()));
  } catch {
    return false;
  }
}

function stampPath(output: string): string {
  return `${root}dist/build/${output.split("/").at(-1)}.stamp`;
}
