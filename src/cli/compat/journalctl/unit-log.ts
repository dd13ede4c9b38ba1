/** The log of one unit as its supervisor keeps it: the present file and the one before (units/supervisor/host/log-keeper.ts). No agent is needed. */
import { open, readdir, readFile, stat } from "node:fs/promises";
import { basename, join } from "node:path";
import { errnoOf, messageOf } from "../../../base/errors.ts";
import { silent } from "../../../base/ports.ts";
import { globMatches } from "../../../units/core/glob.ts";
import { loadUnit } from "../../../units/supervisor/core/directives/load-unit.ts";
import { type LogLine, logLines, wholeFrameBytes } from "../../../units/supervisor/host/log-frame.ts";
import { readSpecifierHost } from "../../../units/supervisor/host/specifier-host.ts";
import { UnitDirectory } from "../../../units/supervisor/host/unit-directory.ts";
import { failure } from "../../errors.ts";
import type { Terminal } from "../../terminal.ts";
import { logDirectoryOf, runDirectories } from "../systemctl/supervisors.ts";

const none = Buffer.alloc(0);

export class UnitLog {
  readonly unit: string;
  /** What systemd calls the speaker: SyslogIdentifier=, or the program's name. */
  readonly identifier: string;
  readonly #path: string;
  /** How far the present file was read, and which it was. */
  #at = 0;
  #inode = 0;
  #unfinished = none;

  constructor(unit: string, identifier: string, path: string) {
    this.unit = unit;
    this.identifier = identifier;
    this.#path = path;
  }

  /** All that is kept; `more` then goes on behind it. */
  async all(): Promise<LogLine[]> {
    const before = await readFile(`${this.#path}.1`).catch(() => none);
    const now = await readFile(this.#path).catch(() => none);
    this.#inode = await inodeOf(this.#path);
    this.#at = wholeFrameBytes(now);
    const whole = [before.subarray(0, wholeFrameBytes(before)), now.subarray(0, this.#at)];
    return logLines(Buffer.concat(whole));
  }

  /** What came since; a line without an end waits for the next call. */
  async more(): Promise<LogLine[]> {
    const inode = await inodeOf(this.#path);
    const rotated = this.#inode !== 0 && inode !== this.#inode;
    const rest = rotated ? await readFrom(`${this.#path}.1`, this.#at) : none;
    if (rotated) this.#at = 0;
    this.#inode = inode;
    const added = await readFrom(this.#path, this.#at);
    const bytes = wholeFrameBytes(added);
    this.#at += bytes;
    const log = Buffer.concat([this.#unfinished, rest, added.subarray(0, bytes)]);
    const waits = log.length > this.#unfinished.length && log.at(-1) !== 10;
    this.#unfinished = waits ? log : none;
    return waits ? [] : logLines(log);
  }
}

async function inodeOf(path: string): Promise<number> {
  return (await stat(path).catch(() => null))?.ino ?? 0;
}

async function readFrom(path: string, at: number): Promise<Buffer> {
  const file = await open(path).catch(() => null);
  if (!file) return none;
  try {
    const { size } = await file.stat();
    const buffer = Buffer.alloc(Math.max(0, size - at));
    const { bytesRead } = await file.read(buffer, 0, buffer.length, at);
    return buffer.subarray(0, bytesRead);
  } finally {
    await file.close();
  }
}

/** The logs of this host's units whose names match one of the patterns; of all without any. */
export async function findLogs(
  patterns: readonly string[],
  environment: Terminal["environment"],
): Promise<UnitLog[]> {
  const logs: UnitLog[] = [];
  for (const run of await runDirectories(environment)) {
    const directory = await logDirectoryOf(run);
    if (directory === null) continue;
    const names = (await logsIn(directory)).filter((name) => !name.endsWith(".1"));
    for (const name of names)
      if (patterns.length === 0 || patterns.some((pattern) => globMatches(pattern, name)))
        logs.push(new UnitLog(name, await identifierOf(name, run), join(directory, name)));
  }
  return logs;
}

/** None before any unit has spoken. What may not be read is no empty log. */
async function logsIn(directory: string): Promise<string[]> {
  try {
    return await readdir(directory);
  } catch (cause) {
    if (errnoOf(cause) === "ENOENT") return [];
    throw failure(`cannot read the logs in ${directory}: ${messageOf(cause)}; try again as root`);
  }
}

async function identifierOf(unit: string, run: string): Promise<string> {
  const units = join(run, "units");
  const text = new UnitDirectory(units, silent).record(unit)?.text ?? "";
  const loaded = loadUnit(unit, text, await readSpecifierHost(units));
  const service = loaded.load === "loaded" && loaded.body.type === "service" ? loaded.body.service : null;
  return service?.exec.syslogIdentifier ?? basename(service?.commands.start[0]?.path ?? unit);
}
