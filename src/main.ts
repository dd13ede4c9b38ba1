/**
 * argv -> front -> command -> exit code. The only place that ends the process.
 *
 * In the single executable there is no script: process.argv[1] repeats the executable, so the words start at 2 in both
 * worlds, and the name called by (a symbolic link's, perhaps) is process.argv0. Run from source that is `node`, which no front has, and so
 * `agent`; whoever starts it may say another (`exec -a etcd node src/main.ts`).
 */
import { existsSync, fstatSync, fsyncSync, readlinkSync, type Stats, writeSync } from "node:fs";
import { basename } from "node:path";
import { AgentError, errnoOf, messageOf } from "./base/errors.ts";
import { printable, printableLines } from "./base/printable.ts";
import { originalEnvironment } from "./base/runtime-variables.ts";
import { frontFor } from "./cli/fronts.ts";
import { OutputQueue } from "./cli/output-queue.ts";
import type { Terminal } from "./cli/terminal.ts";
import { exitNow, exitWhenIdle } from "./host/exit.ts";

const stdout = 1;
const stderr = 2;
const name = basename(process.argv0);

const reader = { mayLeave: false };

const output = new OutputQueue((descriptor, error) => {
  // There is nowhere to report a failure of standard error.
  if (descriptor === stderr) return;
  // A reader that has seen enough (`agent status | head -1`) is not a failure.
  if (errnoOf(error) === "EPIPE") return reader.mayLeave ? undefined : exitNow(0);
  try {
    writeSync(stderr, `${name}: cannot write to standard output: ${messageOf(error)}\n`);
  } finally {
    exitNow(1);
  }
});

const terminal: Terminal = {
  out: (chunk) => output.push(stdout, Buffer.from(printableLines(chunk))),
  write: (bytes) => output.push(stdout, bytes),
  document(content) {
    const shown = statOf(stdout)?.isCharacterDevice() ? printableLines(content) : content;
    output.push(stdout, Buffer.from(shown));
  },
  complain: (...lines) => output.push(stderr, Buffer.from(`${lines.map(errorLine).join("\n")}\n`)),
  outlastReader() {
    reader.mayLeave = true;
  },
  flushed: () => output.flushed(),
  async sync() {
    await output.flushed();
    if (!statOf(stdout)?.isFile()) return;
    const { syncPath } = await import("./host/sync-directory.ts");
    try {
      fsyncSync(stdout);
      if (existsSync("/proc/self/fd")) await syncPath(readlinkSync(`/proc/self/fd/${stdout}`));
    } catch (error) {
      terminal.complain(`warning: cannot sync standard output (${messageOf(error)}); check the file`);
    }
  },
  input: async () => (await import("node:stream/consumers")).text(process.stdin),
  chunks: () => process.stdin,
  async secret(prompt) {
    await output.flushed();
    return (await import("./cli/secret-prompt.ts")).askSecret(prompt);
  },
  async screen() {
    const [out, error] = [statOf(stdout), statOf(stderr)];
    if (!out?.isCharacterDevice() && !error?.isCharacterDevice()) return null;
    const { isatty } = await import("node:tty");
    return {
      hasOutput: isatty(stdout),
      hasProgress: isatty(stderr) && !out?.isFIFO() && !out?.isSocket(),
      size: () => process.stderr,
      writeError: (chunk) => output.push(stderr, Buffer.from(chunk)),
    };
  },
  environment: originalEnvironment(),
};

/** On Windows, fstat fails for some handles that can be written to. */
function statOf(descriptor: number): Stats | null {
  try {
    return fstatSync(descriptor);
  } catch {
    return null;
  }
}

/** Some of etcdctl's error lines are indented by a tab. */
function errorLine(line: string): string {
  return line.split("\t").map(printable).join("\t");
}

/**
 * Node's worker threads fail if the working directory was removed. Nothing can be created in the substitute, so relative paths
 * still fail, and no data ends up in an unexpected place.
 */
function tolerateRemovedDirectory(): void {
  try {
    process.cwd();
  } catch {
    // The root of macOS is read-only.
    process.chdir(process.platform === "linux" ? "/proc/self/task" : "/");
  }
}

async function main(): Promise<number> {
  try {
    tolerateRemovedDirectory();
    const front = await frontFor(name)();
    return await front(process.argv.slice(2), terminal);
  } catch (error) {
    // A native addon that cannot be loaded fails an import, before any command can handle the error.
    if (error instanceof AgentError && error.code === "addon.not-loaded") {
      terminal.complain(`${name}: ${error.message}`);
      return 1;
    }
    // A bug: the stack is what its finder needs.
    terminal.complain(...String(error instanceof Error ? error.stack : error).split("\n"));
    return 70;
  }
}

void main().then(async (code) => {
  await output.flushed();
  // A command that has failed may have left work that must not continue.
  if (code === 0) exitWhenIdle();
  else exitNow(code);
});
