/** Builds and runs clients. It must not import tap, which would end a long run of test/chaos after its own timeout. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import process from "node:process";

export const clientsDirectory = import.meta.dirname;

/** Runs a program to its end; what it printed. Throws with its last words when it fails. */
export function run(
  command: string,
  args: readonly string[],
  options: { cwd?: string; env?: NodeJS.ProcessEnv } = {},
): Promise<string> {
  return new Promise((resolve, reject) => {
    // Only what hangs takes so long: compilers fetch and build everything where nothing is cached yet.
    const limits = { maxBuffer: 64 * 1024 * 1024, timeout: 900_000 };
    execFile(command, [...args], { ...options, ...limits }, (error, stdout, stderr) => {
      if (error)
        reject(new Error(`${command} ${args[0]}: ${(stdout + stderr).slice(-2000)}`, { cause: error }));
      else resolve(stdout);
    });
  });
}

/**
 * Builds a Go program. Unoptimized and without cgo, there is two fifths less to compile with an empty cache, and fewer garbage collections
 * save CPU time. One build runs at a time, so that the second finds the standard library compiled.
 */
export async function buildGo(folder: string, words: readonly string[]): Promise<void> {
  const build = ["go", "build", "-gcflags=all=-N -l -dwarf=false", ...words];
  await run("flock", [clientsDirectory, ...build], {
    cwd: join(clientsDirectory, folder),
    env: { ...process.env, CGO_ENABLED: "0", GOGC: "400" },
  });
}
