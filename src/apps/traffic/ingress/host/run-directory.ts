/** The proxy's files. They belong to root, and HAProxy's group can read them. Names are relative to the directory. */
import { chmod, chown, mkdir, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { unlessMissing } from "../../../../base/errors.ts";
import { makeReachable } from "../../../replicas/driver/host/run-parent.ts";
import { proxyFiles } from "../core/names.ts";
import { proxyUid } from "../core/unit.ts";
import { ProxyError } from "./errors.ts";

/** The path is written into the configuration without quotes, and HAProxy limits the length of a socket's path. */
const usablePath = /^\/[\w./-]{1,78}$/;

export class RunDirectory {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  async create(): Promise<void> {
    if (process.geteuid?.() !== 0 || !usablePath.test(this.path))
      throw new ProxyError(`cannot run HAProxy in ${this.path}; run the agent as root`);
    makeReachable(this.path);
    const { certificates, maps, secrets, check, sockets } = proxyFiles;
    for (const name of ["", certificates, maps, secrets, check, sockets]) {
      const path = join(this.path, name);
      await mkdir(path, { recursive: true, mode: 0o700 });
      await chown(path, name === sockets ? proxyUid : 0, proxyUid);
      await chmod(path, 0o750);
    }
  }

  async read(name: string): Promise<string | null> {
    return unlessMissing(readFile(join(this.path, name), "utf8"));
  }

  /** Atomic, because HAProxy may be restarted at any time. */
  async write(name: string, text: string): Promise<void> {
    const path = join(this.path, name);
    await writeFile(`${path}.new`, text, { mode: 0o600 });
    await chown(`${path}.new`, 0, proxyUid);
    await chmod(`${path}.new`, 0o640);
    await rename(`${path}.new`, path);
  }

  /** Existing files stay, because a name stands for the content that a map starts with. */
  async addMaps(maps: ReadonlyMap<string, string>): Promise<void> {
    const present = await this.list(proxyFiles.maps);
    for (const [name, text] of maps)
      if (!present.includes(name)) await this.write(`${proxyFiles.maps}/${name}`, text);
  }

  list(directory: string): Promise<string[]> {
    return readdir(join(this.path, directory));
  }

  /** Deletes the other files of a subdirectory. */
  async keepOnly(directory: string, names: Iterable<string>): Promise<void> {
    const kept = new Set(names);
    for (const name of await this.list(directory))
      if (!kept.has(name)) await this.remove(join(directory, name));
  }

  remove(name = ""): Promise<void> {
    return rm(join(this.path, name), { recursive: true, force: true, maxRetries: 3 });
  }
}
