/** An admin's commands, which any server performs. They throw AgentError. */
import { randomBytes } from "node:crypto";
import { createReadStream, existsSync } from "node:fs";
import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { hex } from "../../../base/ids.ts";
import { syncPath } from "../../../host/sync-directory.ts";
import { cancel, type ResumeRequest, resume, type StartRequest, start } from "../core/commands.ts";
import { UpgradeError } from "../core/errors.ts";
import { executableBytesMax } from "../core/executable.ts";
import { isUnfinished, type Upgrade } from "../core/records.ts";
import { saveExecutable } from "../host/executable-file.ts";
import { saveGuarded, upgradeFiles } from "../host/files.ts";
import { observe } from "./hosts.ts";
import type { LeaderModules } from "./leader.ts";
import { readUpgrade, updateUpgrade } from "./store.ts";

const uploadsMax = 2;
const uploadSilenceMs = 60_000;

export class UpgradeOperations {
  readonly #modules: LeaderModules;
  readonly #directory: string;
  /** The checksums of the latest uploads, whose upgrade may be about to start. */
  #recent: string[] = [];
  #isReceiving = false;

  constructor(modules: LeaderModules) {
    this.#modules = modules;
    this.#directory = upgradeFiles(modules.dataDir).uploads;
  }

  async status(): Promise<Upgrade | null> {
    return readUpgrade(this.#modules.server, "linearizable");
  }

  async start(
    request: Omit<StartRequest, "id" | "storeId" | "startedAt">,
    isDryRun: boolean,
  ): Promise<Upgrade> {
    const { server, clock } = this.#modules;
    const own = {
      id: randomBytes(6).toString("hex"),
      storeId: hex(server.identity.clusterId),
      startedAt: clock.wallMs(),
    };
    return updateUpgrade(this.#modules, async (previous, write) => {
      const upgrade = start(
        previous,
        { ...request, ...own },
        await observe(this.#modules, undefined, { isFirst: true }),
      );
      if (isDryRun) return upgrade;
      const isNeeded = upgrade.hosts.some(({ state }) => state === "waiting");
      const missing = upgrade.executables.find(({ sha256 }) => !existsSync(this.#path(sha256)));
      if (isNeeded && missing)
        throw new UpgradeError("upgrade.conflict", `this server has no upload ${missing.sha256}; try again`);
      write(upgrade);
      return upgrade;
    });
  }

  async change(command: "continue" | "cancel", request: ResumeRequest): Promise<Upgrade> {
    return updateUpgrade(this.#modules, (upgrade, write) => {
      const changed = (command === "cancel" ? cancel : resume)(upgrade, request);
      write(changed);
      return changed;
    });
  }

  /** `abandon` ends the request of a client that has stopped sending. */
  async receive(
    sha256: string,
    bytes: number,
    body: AsyncIterable<Buffer>,
    abandon: () => void,
  ): Promise<void> {
    const path = this.#path(sha256);
    if (this.#isReceiving)
      throw new UpgradeError("upgrade.conflict", "another upload is in progress; wait for it");
    this.#isReceiving = true;
    const timer = setTimeout(abandon, uploadSilenceMs);
    async function* chunks(): AsyncGenerator<Buffer> {
      for await (const chunk of body) {
        timer.refresh();
        yield chunk;
      }
    }
    try {
      this.#recent = [...this.#recent.filter((each) => each !== sha256), sha256].slice(-uploadsMax);
      await this.#removeOldUploads();
      const size = { directory: this.#directory, bytes: Math.min(bytes, executableBytesMax) };
      await saveGuarded(size, chunks(), (guarded) => saveExecutable(path, sha256, guarded));
    } finally {
      clearTimeout(timer);
      this.#isReceiving = false;
    }
  }

  /** Hosts get only the files of an unfinished upgrade. */
  async open(sha256: string): Promise<Readable> {
    const path = this.#path(sha256);
    if (existsSync(path) && (await this.#inUse()).includes(sha256))
      return createReadStream(path, { highWaterMark: 256 * 1024 });
    throw new UpgradeError("upgrade.not-found", "this server has no such executable");
  }

  async #inUse(): Promise<string[]> {
    const upgrade = await this.status();
    return isUnfinished(upgrade) ? upgrade.executables.map(({ sha256 }) => sha256) : [];
  }

  async #removeOldUploads(): Promise<void> {
    const kept = [...this.#recent, ...(await this.#inUse())];
    if (await mkdir(this.#directory, { recursive: true, mode: 0o700 })) await syncPath(this.#directory);
    for (const name of await readdir(this.#directory))
      if (!kept.includes(name)) await rm(join(this.#directory, name), { force: true });
  }

  #path(sha256: string): string {
    if (/^[0-9a-f]{64}$/.test(sha256)) return join(this.#directory, sha256);
    throw new UpgradeError("upgrade.invalid", "the checksum must be a SHA-256 in lowercase hexadecimal");
  }
}
