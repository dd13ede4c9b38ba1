/** Builds an executable if its sources have changed since it was made, and prints the progress. */
import process from "node:process";
import { buildExecutable } from "./executable.ts";
import { type Arch, archOf, executablePathOf } from "./platform.ts";
import { isCurrent } from "./sources.ts";

/** The executable for this machine, relative to the repository. */
export const executablePath = executablePathOf(archOf(process.arch));

export async function bringUpToDate(arch: Arch = archOf(process.arch)): Promise<void> {
  const output = executablePathOf(arch);
  if (await isCurrent(output)) return;
  const start = performance.now();
  console.log(`Building ${output} ...`);
  await buildExecutable({ arch, entry: "src/main.ts", output }, (line) => {
    console.log(`  ${((performance.now() - start) / 1000).toFixed(1)} s  ${line}`);
  });
}

if (import.meta.main) await bringUpToDate();
