import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { messageOf } from "../../../base/errors.ts";
import { originalEnvironment } from "../../../base/runtime-variables.ts";
import { UpgradeError } from "../core/errors.ts";

const timeoutMs = 30_000;

/** The program's output. Throws UpgradeError, whose cause has the exit code. */
export async function run(program: string, ...words: string[]): Promise<string> {
  const options = { env: originalEnvironment(), timeout: timeoutMs, killSignal: "SIGKILL" } as const;
  try {
    return (await promisify(execFile)(program, words, options)).stdout;
  } catch (cause) {
    const { stderr, killed, signal } = cause as { stderr?: string; killed?: boolean; signal?: string };
    const said = stderr?.trim().split("\n")[0] || signal || messageOf(cause);
    const reason = killed ? `no result within ${timeoutMs / 1000} s` : said;
    throw new UpgradeError("upgrade.conflict", `${[program, ...words].join(" ")} failed: ${reason}`, cause);
  }
}
