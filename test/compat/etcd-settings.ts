/** What Debian's etcd and ours make of a command line. Ours is read in this process, so a matrix of thousands stays cheap. */
import { spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseConfig } from "../../src/agent/config/config.ts";
import { AgentError } from "../../src/base/errors.ts";
import { readSettings } from "../../src/cli/compat/etcd/settings.ts";
import { translate } from "../../src/cli/compat/etcd/translate.ts";

/** Throws AgentError. */
export async function ourSettings(words: string[], environment = {}) {
  const settings = await readSettings(words, environment);
  if (settings.type !== "start") throw new Error(`it asks for ${settings.type}`);
  const { flags, remarks } = translate(settings.values);
  return { flags, config: parseConfig(flags, { anyName: true }), remarks: [...settings.remarks, ...remarks] };
}

/** The error that keeps ours from starting, or null. */
export function ourRejection(words: string[], environment = {}): Promise<AgentError | null> {
  return ourSettings(words, environment).then(
    () => null,
    (error) => {
      if (error instanceof AgentError) return error;
      throw error;
    },
  );
}

/** Runs Debian's etcd in an empty directory until it exits or serves. */
export async function runEtcd(words: string[]): Promise<{ ending: "serves" | number | null; log: string }> {
  const cwd = await mkdtemp(join(tmpdir(), "argosy-etcd-"));
  const child = spawn("/usr/bin/etcd", words, { cwd, env: {}, stdio: ["ignore", "ignore", "pipe"] });
  let log = "";
  const serves = (): boolean => log.includes("ready to serve client requests");
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    log += text;
    if (serves()) child.kill("SIGKILL");
  });
  const code = await new Promise<number | null>((resolve) => child.once("close", resolve));
  await rm(cwd, { recursive: true });
  return { ending: serves() ? "serves" : code, log };
}
