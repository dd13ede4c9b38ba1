/** The type checker (src and build) and the linter (tests too). Shared by `npm test` and `npm run check`. */
import { spawn } from "node:child_process";
import { root } from "../../build/platform.ts";

/** Resolves to one report for each tool that found a problem. */
export async function runStaticChecks(): Promise<string[]> {
  const found = await Promise.all([
    findings("types", "tsc", ["--noEmit"]),
    findings("types of the dashboard", "tsc", ["--project", "src/ui"]),
    findings("lint and formatting", "biome", ["check", "--max-diagnostics=50", "src", "test", "build"]),
  ]);
  return found.filter((text) => text !== undefined);
}

/** Runs a tool quietly; resolves to its output if it found something wrong. */
function findings(name: string, command: string, args: readonly string[]): Promise<string | undefined> {
  const start = performance.now();
  return new Promise((resolve, reject) => {
    const child = spawn(`${root}node_modules/.bin/${command}`, args, {
      cwd: root,
      stdio: ["ignore", "pipe", "pipe"],
    });
    let output = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => {
        output += text;
      });
    }
    child.on("error", reject);
    child.on("close", (code) => {
      const seconds = ((performance.now() - start) / 1000).toFixed(1).padStart(6);
      console.log(`${seconds} s  ${code === 0 ? "ok  " : "FAIL"}  ${name}`);
      resolve(code === 0 ? undefined : `${name}\n${output.trimEnd()}`);
    });
  });
}
