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

export interface ProgramFailure {
  /** In Go's words. */
  readonly message: string;
  /** The program's exit code; 255 if a signal ended it, and 1 if it did not start. */
  readonly exit: number;
}

/** Null if the program succeeded. */
export function runProgram(
  [program, ...words]: readonly [string, ...string[]],
  environment: Readonly<Record<string, string | undefined>>,
): Promise<ProgramFailure | null> {
  return new Promise<ProgramFailure | null>((resolve) => {
    const child = spawn(program, words, { stdio: ["ignore", "inherit", "inherit"], env: environment });
    child.once("error", (error) => resolve({ message: startProblem(program, error), exit: 1 }));
    child.once("exit", (code, killed) => {
      if (code === 0) resolve(null);
      else if (killed !== null) resolve({ message: `signal: ${signalNames[killed] ?? killed}`, exit: 255 });
      else resolve({ message: `exit status ${code}`, exit: code ?? 1 });
    });
    // Node throws for a variable that is too long or holds a NUL, which a stored value can do.
  }).catch((error: Error) => ({ message: startProblem(program, error), exit: 1 }));
}

function startProblem(program: string, error: Error): string {
  const errno = errnoOf(error);
  if (errno === "ENOENT" && !program.includes("/"))
    return `exec: ${JSON.stringify(program)}: executable file not found in $PATH`;
  const why = { ENOENT: "no such file or directory", EACCES: "permission denied" }[errno ?? ""];
  return why === undefined ? messageOf(error) : `fork/exec ${program}: ${why}`;
}
