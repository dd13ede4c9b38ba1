/**
 * Runs a program that the user named (`lock NAME PROGRAM`, `watch KEY -- PROGRAM`), with our output. It has no input, as in etcd: else it would
 * take what belongs to others, the lines of a `while read` loop around us or of `watch -i`.
 */
import { spawn } from "node:child_process";
import { errnoOf, messageOf } from "../../../base/errors.ts";

/** What Go calls the signals that end programs most often. */
const signalNames: Readonly<Partial<Record<NodeJS.Signals, string>>> = {
  SIGHUP: "hangup",
  SIGINT: "interrupt",
  SIGKILL: "killed",
  SIGSEGV: "segmentation fault",
  SIGTERM: "terminated",
};

/** Null when it ended well, else what went wrong, in Go's words. */
export function runProgram(
  [program, ...words]: readonly [string, ...string[]],
  environment: Readonly<Record<string, string | undefined>>,
): Promise<string | null> {
  return new Promise<string | null>((resolve) => {
    const child = spawn(program, words, { stdio: ["ignore", "inherit", "inherit"], env: environment });
    child.once("error", (error) => resolve(startProblem(program, error)));
    child.once("exit", (code, killed) => {
      if (code === 0) resolve(null);
      else if (killed !== null) resolve(`signal: ${signalNames[killed] ?? killed}`);
      else resolve(`exit status ${code}`);
    });
    // Node throws for a variable that is too long or holds a NUL, which a stored value can do.
  }).catch((error: Error) => startProblem(program, error));
}

function startProblem(program: string, error: Error): string {
  const errno = errnoOf(error);
  if (errno === "ENOENT" && !program.includes("/"))
    return `exec: ${JSON.stringify(program)}: executable file not found in $PATH`;
  const why = { ENOENT: "no such file or directory", EACCES: "permission denied" }[errno ?? ""];
  return why === undefined ? messageOf(error) : `fork/exec ${program}: ${why}`;
}
