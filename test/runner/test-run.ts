/** Runs test files in a process of their own (test-process.ts): their TAP read as it comes, what became of each told when it ends. */
import { spawn } from "node:child_process";
import { tmpdir } from "node:os";
import process from "node:process";
import { type FinalResults, Parser, type Result } from "tap-parser";
import { root } from "../../build/platform.ts";
import { type LabUsage, takeUsage } from "../lab/usage.ts";
import { cpuSeconds } from "./cpu-time.ts";

/** What came of a test file. Counts are of single assertions. */
export interface FileOutcome {
  readonly file: string;
  passed: number;
  /** Where and why, one entry for each assertion or test that was skipped. */
  readonly skipped: Skip[];
  readonly failures: Failure[];
  /** What it wrote to standard error, the end of it if that was much. */
  stderr: string;
  seconds: number;
  /** Processor time, with that of every process that the file started and waited for. */
  cpuSeconds: number;
  readonly lab: LabUsage;
}

export interface Skip {
  readonly where: string;
  readonly reason: string;
}

export interface Failure {
  readonly name: string;
  /** tap's diagnostics: diff, source, stack ... */
  readonly details: Readonly<Record<string, unknown>>;
}

const stderrCharsMax = 20_000;
/** Only what hangs takes so long: the longest file took 20 minutes on a machine that did many other things. It then ends itself ... */
const fileSecondsMax = 3600;
/** ... unless it does not even notice the time. */
const noticeSeconds = 60;

let processes = 0;
let childrenSecondsSeen = 0;

/** Runs `files` one after the other, calls `onEnd` at the end of each. */
export async function runTogether(
  files: readonly string[],
  onEnd: (outcome: FileOutcome) => void,
): Promise<void> {
  // The build and the static checks are no part of the first file.
  if (processes === 0) childrenSecondsSeen = cpuSeconds().children;
  const usagePath = `${tmpdir()}/argosy-usage-${process.pid}-${processes}`;
  const reader = new TapReader(files, (outcome) => onEnd({ ...outcome, lab: takeUsage(usagePath) }));
  // The number tells the process from others: tap names the directories of its tests after the command line.
  const child = spawn(process.execPath, [`${root}test/runner/test-process.ts`, String(++processes)], {
    cwd: root,
    // The channel says nothing; its end tells the process that we are gone.
    stdio: ["ignore", "pipe", "pipe", "ipc"],
    // A process group of its own, so that it can end all that it has started.
    detached: true,
    env: {
      ...process.env,
      TEST_FILES: JSON.stringify(files),
      TEST_LAB_USAGE: usagePath,
      TEST_LAB_VOLATILE: "1",
      TAP: "1",
      TAP_TIMEOUT: String(fileSecondsMax),
      // What V8 made of tap and of src/ is not made again by every process.
      NODE_COMPILE_CACHE: `${root}node_modules/.cache/compiled`,
    },
  });
  const patience = setTimeout(
    () => child.kill("SIGKILL"),
    (fileSecondsMax * files.length + noticeSeconds) * 1000,
  );
  child.stderr!.setEncoding("utf8").on("data", (text: string) => reader.keep(text));
  const started = performance.now();
  let used: Used = { seconds: 0, cpuSeconds: 0 };
  child.once("exit", () => {
    // The kernel has just added it to what our children have used.
    const { children } = cpuSeconds();
    used = { seconds: (performance.now() - started) / 1000, cpuSeconds: children - childrenSecondsSeen };
    childrenSecondsSeen = children;
  });
  const results = reader.read(child.stdout!);
  const end = await new Promise<string>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (code, signal) => resolve(signal ?? `exit code ${code}`));
  });
  clearTimeout(patience);
  reader.end({ end, results: await results, used });
}

/** What a process has used since it began. */
interface Used {
  readonly seconds: number;
  readonly cpuSeconds: number;
}

/** Follows the TAP of one process from file to file. */
class TapReader {
  readonly #waiting: string[];
  readonly #onEnd: (outcome: FileOutcome) => void;
  #current: FileOutcome;
  /** Up to the end of the last file. */
  #used: Used = { seconds: 0, cpuSeconds: 0 };
  #anyFailed = false;

  constructor(files: readonly string[], onEnd: (outcome: FileOutcome) => void) {
    this.#waiting = [...files];
    this.#onEnd = onEnd;
    this.#current = begun(this.#waiting.shift()!);
  }

  read(tap: NodeJS.ReadableStream): Promise<FinalResults> {
    return new Promise((resolve) => {
      const parser = new Parser(resolve);
      parser.on("result", (result) => this.#count(result));
      parser.on("comment", (comment) => {
        if (!comment.startsWith('# {"ended":')) return;
        this.#next(JSON.parse(comment.slice(2)) as Used);
      });
      tap.pipe(parser);
    });
  }

  /** Keeps what was written to standard error. */
  keep(text: string): void {
    this.#current.stderr = (this.#current.stderr + text).slice(-stderrCharsMax);
  }

  /** Counts an innermost test point. */
  #count({ ok, skip, todo, name, fullname, diag }: Result): void {
    const { file, skipped, failures } = this.#current;
    const where = `${file} > ${fullname}`;
    if (skip || todo) {
      const reason = [skip, todo].find((text) => typeof text === "string");
      skipped.push({ where, reason: reason ?? name });
    } else if (ok) {
      this.#current.passed++;
    } else {
      failures.push({ name: where, details: diag ?? {} });
    }
  }

  /** The current file has ended, when the process had used so much; the next one begins. */
  #next(used: Used): void {
    this.#current.seconds = used.seconds - this.#used.seconds;
    this.#current.cpuSeconds = used.cpuSeconds - this.#used.cpuSeconds;
    const { file, passed, skipped, failures } = this.#current;
    // A teardown of the root test makes tap end early, and the files after it would pass without running.
    if (passed + skipped.length + failures.length === 0)
      failures.push({ name: `${file} > made no assertion`, details: {} });
    this.#anyFailed ||= this.#current.failures.length > 0;
    this.#onEnd(this.#current);
    this.#used = used;
    const next = this.#waiting.shift();
    if (next !== undefined) this.#current = begun(next);
  }

  /** The process has ended. That it was not well, for a reason that no assertion tells, is a failure of its own. */
  end(given: { end: string; results: FinalResults; used: Used }): void {
    const { end, results, used } = given;
    const { file, skipped, failures } = this.#current;
    const well = end === "exit code 0" && results.ok;
    if (well && results.plan.skipAll) skipped.push({ where: file, reason: results.plan.skipReason });
    if (!well && failures.length === 0 && !this.#anyFailed)
      failures.push({ name: `${file} > ended with ${end}`, details: {} });
    const notRun = this.#waiting.splice(0);
    this.#next(used);
    for (const left of notRun) {
      const failure = { name: `${left} > did not run because ${file} terminated the process`, details: {} };
      this.#onEnd({ ...begun(left), failures: [failure] });
    }
  }
}

function begun(file: string): FileOutcome {
  return {
    file,
    passed: 0,
    skipped: [],
    failures: [],
    stderr: "",
    seconds: 0,
    cpuSeconds: 0,
    lab: { hosts: 0, cpuSeconds: 0 },
  };
}
