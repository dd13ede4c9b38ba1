/**
 * The files of our units on a systemd host: the unit itself in a directory of ours (fleet's), a drop-in that puts
 * some behind the fence, and a mark that says it was started. All under /run: a reboot leaves nothing.
 * That is in memory, where a synchronous call costs a tenth of one through the thread pool, so those of every start are synchronous.
 */
import { createHash } from "node:crypto";
import {
  existsSync,
  lstatSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { mkdir, readdir, rm, rmdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { errnoOf } from "../../base/errors.ts";
import { unitNameProblem } from "../core/unit-name.ts";
import { behindFence } from "./fence.ts";

export interface UnitFilesOptions {
  /** fleet's units_directory: /run/fleet/units. */
  readonly unitsDirectory: string;
  /** Where marks of started units lie: /run/fleet/launched. */
  readonly launchedDirectory: string;
  /** systemd's runtime unit directory: /run/systemd/system. */
  readonly systemdDirectory: string;
}

const fenceDropIn = "50-argosy-fence.conf";
const earlierDirectories = [
  "/etc/",
  "/run/systemd/system.control/",
  "/run/systemd/transient/",
  "/run/systemd/generator.early/",
];

/** That a unit was started: the lease of the fence that stood open, and what it was started for. */
export interface LaunchMark {
  readonly epoch: string;
  readonly order: number;
}

export class UnitFiles {
  readonly #options: UnitFilesOptions;

  constructor(options: UnitFilesOptions) {
    this.#options = options;
  }

  path(unit: string): string {
    return join(this.#options.unitsDirectory, unit);
  }

  /** Whether the file that systemd names for a unit is ours, or the link to it, which may be gone. */
  async isOurs(unit: string, path: string): Promise<boolean> {
    if (path !== this.#linkOf(unit)) return path === this.path(unit);
    // A link that `systemctl link --runtime` made for another file is the host's.
    return linkTarget(path) === this.path(unit) || (await stat(path).catch(() => null)) === null;
  }

  /** Whether `systemctl mask --runtime` has put its link where ours belongs. */
  async isMasked(unit: string): Promise<boolean> {
    return linkTarget(this.#linkOf(unit)) === "/dev/null";
  }

  /** Whether systemd would read this file instead of ours: it comes earlier in the search path (systemd.unit(5)), or is where our link belongs. */
  takesPrecedence(unit: string, path: string): boolean {
    return earlierDirectories.some((directory) => path.startsWith(directory)) || path === this.#linkOf(unit);
  }

  /** Writes files into systemd's directory. True if any of them was missing or different. */
  async provide(files: Readonly<Record<string, string>>): Promise<boolean> {
    const { unitsDirectory, launchedDirectory, systemdDirectory } = this.#options;
    await mkdir(unitsDirectory, { recursive: true, mode: 0o755 });
    await mkdir(launchedDirectory, { recursive: true, mode: 0o755 });
    let changed = false;
    for (const [name, text] of Object.entries(files)) {
      const path = join(systemdDirectory, name);
      if (readText(path) === text) continue;
      replaceFile(path, text);
      changed = true;
    }
    return changed;
  }

  async write(unit: string, text: string, fenced: boolean): Promise<void> {
    const directory = this.#dropInDirectory(unit);
    if (fenced) {
      await mkdir(directory, { recursive: true, mode: 0o755 });
      replaceFile(join(directory, fenceDropIn), behindFence);
    } else await this.#removeDropIn(unit);
    replaceFile(this.path(unit), text);
    if (!(await this.isMasked(unit))) this.#link(unit);
  }

  /** As `systemctl link --runtime` does it; asked to, systemd would look through all unit files of the host for each. */
  #link(unit: string): void {
    const link = this.#linkOf(unit);
    if (linkTarget(link) === this.path(unit)) return;
    const found = lstatSync(link, { throwIfNoEntry: false });
    if (found && !found.isSymbolicLink())
      throw new Error(`${link} already exists and is not managed by the agent`);
    const temporary = temporaryPath(link);
    rmSync(temporary, { force: true });
    symlinkSync(this.path(unit), temporary);
    renameSync(temporary, link);
  }

  /** Whether the unit was last written as one behind the fence. */
  async isFenced(unit: string): Promise<boolean> {
    return readText(join(this.#dropInDirectory(unit), fenceDropIn)) !== null;
  }

  async remove(unit: string): Promise<void> {
    rmSync(this.#mark(unit), { force: true });
    await this.#removeDropIn(unit);
    const link = this.#linkOf(unit);
    if (linkTarget(link) === this.path(unit)) await rm(link, { force: true });
    // Last: while the file is there, the unit is found and unloaded again after a crash.
    await rm(this.path(unit), { force: true });
  }

  /** Ours alone: `systemctl edit --runtime` keeps what an operator changes in the same directory. */
  async #removeDropIn(unit: string): Promise<void> {
    const directory = this.#dropInDirectory(unit);
    if (!existsSync(directory)) return;
    await rm(join(directory, fenceDropIn), { force: true });
    // Fails where something is left in it.
    await rmdir(directory).catch(() => {});
  }

  /** The unit's file as it was written last; null if there is none. */
  async text(unit: string): Promise<string | null> {
    return readText(this.path(unit));
  }

  /** Names and texts of all units in our directory. Other files there are not ours and are left alone. */
  async list(): Promise<{ name: string; text: string }[]> {
    const names = await readdir(this.#options.unitsDirectory).catch(() => []);
    const units: { name: string; text: string }[] = [];
    for (const name of names.sort()) {
      if (unitNameProblem(name) !== undefined) continue;
      const text = readText(this.path(name));
      if (text !== null) units.push({ name, text });
    }
    return units;
  }

  async markLaunched(unit: string, { epoch, order }: LaunchMark): Promise<void> {
    replaceFile(this.#mark(unit), `${epoch}\n${order}\n`);
  }

  async unmarkLaunched(unit: string): Promise<void> {
    rmSync(this.#mark(unit), { force: true });
  }

  /** What `markLaunched` noted last; null if the unit was stopped by us since, or never started. */
  async markOf(unit: string): Promise<LaunchMark | null> {
    const text = readText(this.#mark(unit));
    if (text === null) return null;
    const [epoch = "", order = ""] = text.split("\n");
    return { epoch, order: Number(order) || 0 };
  }

  #mark(unit: string): string {
    return join(this.#options.launchedDirectory, unit);
  }

  #linkOf(unit: string): string {
    return join(this.#options.systemdDirectory, unit);
  }

  #dropInDirectory(unit: string): string {
    return join(this.#options.systemdDirectory, `${unit}.d`);
  }
}

function linkTarget(path: string): string | null {
  try {
    return readlinkSync(path);
  } catch {
    return null;
  }
}

function readText(path: string): string | null {
  try {
    return existsSync(path) ? readFileSync(path, "utf8") : null;
  } catch (error) {
    if (["ENOENT", "EISDIR", "ENAMETOOLONG"].includes(errnoOf(error) ?? "")) return null;
    throw error;
  }
}

/** A suffix would not fit: a unit's name may be nearly as long as a file name can be. */
function temporaryPath(path: string): string {
  return join(dirname(path), `.argosy-new-${createHash("sha1").update(basename(path)).digest("hex")}`);
}

/** systemd never sees half a file. */
function replaceFile(path: string, text: string): void {
  const temporary = temporaryPath(path);
  writeFileSync(temporary, text, { mode: 0o644 });
  renameSync(temporary, path);
}
