/** A run of test/chaos/run.ts as a process of its own, as a test needs it. */
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";

const script = fileURLToPath(new URL("run.ts", import.meta.url));

export interface TestRun {
  readonly code: number;
  /** The summary line, or the last one that was printed. */
  readonly result: string;
  readonly output: string;
}

/** Waits for its end. Its output is collected, and shown only when it is needed. */
export async function runForTest(words: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<TestRun> {
  const child = spawn(process.execPath, [script, ...words], {
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...process.env, ...env },
  });
  const chunks: Buffer[] = [];
  child.stdout.on("data", (chunk: Buffer) => chunks.push(chunk));
  child.stderr.on("data", (chunk: Buffer) => chunks.push(chunk));
  const stop = (): void => void child.kill("SIGTERM");
  process.once("exit", stop);
  const code = await new Promise<number>((resolve) => child.once("close", (code) => resolve(code ?? 2)));
  process.removeListener("exit", stop);
  const output = Buffer.concat(chunks).toString();
  return { code, output, result: output.trim().split("\n").at(-1) ?? "" };
}
