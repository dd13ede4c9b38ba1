/** Reads the user's ssh configuration for one destination. Nothing here connects to the host. */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { lstatSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { parseSshConfig, probeFile, type SshFacts, startsMaster } from "../core/ssh-settings.ts";
import type { SshPorts } from "./process.ts";

/** The configuration can run programs, with `Match exec`. */
const queryMs = 10_000;

/** `words` end with the destination. Commands with the same `scope` share a login. */
export async function readConfiguration(
  words: readonly string[],
  scope: string | undefined,
  { environment }: SshPorts,
): Promise<Omit<SshFacts, "purpose" | "mayPrompt">> {
  const query = (...flags: string[]): Promise<string | null> =>
    new Promise((resolve) => {
      const options = { env: environment, timeout: queryMs };
      execFile("ssh", [...flags, ...words], options, (error, output) =>
        resolve(error ? null : output),
      ).stdin?.end();
    });
  const id = randomBytes(4).toString("hex");
  const directory = writePrivateFile(`${id}.config`, probeFile(environment.HOME ?? homedir()));
  const file = directory && `${directory}/${id}.config`;
  const [plain, probed] = await Promise.all([query("-G"), file && query("-G", "-F", file)]);
  if (file) rmSync(file, { force: true });
  const config = parseSshConfig(plain ?? "");
  return {
    config,
    probe: parseSshConfig(probed ?? ""),
    hasMaster: config.has("controlpath") && !startsMaster(config) && (await query("-O", "check")) !== null,
    controlPath: directory && `${directory}/${scope ?? id}-%C`,
  };
}

/** Returns the directory, or null if there is none. It is in /tmp because the path of a socket may have only 103 bytes on macOS. */
function writePrivateFile(name: string, text: string): string | null {
  const user = process.geteuid?.();
  if (user === undefined) return null;
  const directory = `/tmp/argosy-ssh-${user}`;
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    const stats = lstatSync(directory);
    if (!stats.isDirectory() || stats.uid !== user || stats.mode & 0o077) return null;
    writeFileSync(`${directory}/${name}`, text, { mode: 0o600 });
    return directory;
  } catch {
    return null;
  }
}
