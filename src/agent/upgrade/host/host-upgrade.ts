/** One host's part in an upgrade. A request only prompts it: what it may do, and with which executable, it reads from the leader. */

import { createHash } from "node:crypto";
import { createReadStream, existsSync, readFileSync } from "node:fs";
import { link, mkdir, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { AgentError, messageOf } from "../../../base/errors.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { sleep } from "../../../base/sleep.ts";
import { replaceFile } from "../../../host/replace-file.ts";
import { UpgradeError } from "../core/errors.ts";
import type { Architecture, Executable } from "../core/executable.ts";
import {
  type Action,
  type HostReport,
  isUnfinished,
  type Mandate,
  permits,
  type Staging,
  stagingId,
  trialId,
} from "../core/records.ts";
import { ownExecutable, saveExecutable } from "./executable-file.ts";
import { removeUpgradeFiles, saveGuarded, type UpgradeFiles, upgradeFiles } from "./files.ts";
import { isSameFile, ownerProblem, replacedProblem, tryExecutable } from "./installation.ts";
import { acceptTrial, beginTrial, failTrial, isUndecided, readTrial, startWatchdog } from "./trial.ts";

export interface HostUpgradeModules {
  /** A linearizable read on the leader. */
  mandate(): Promise<Mandate | null>;
  /** From a server. Throws UpgradeError. */
  download(sha256: string): AsyncIterable<Buffer>;
  workingParts(): Promise<string[]>;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** How often a host with an unfinished upgrade asks whether it has ended. The leader also notifies the hosts that it reaches. */
const checkMs = 5000;
const privately = { mode: 0o600, directoryMode: 0o700 };

export class HostUpgrade {
  readonly #name: string;
  readonly #dataDir: string;
  readonly #files: UpgradeFiles;
  readonly #modules: HostUpgradeModules;
  #installation: Promise<[sha256: string, ownerProblem: string | null]> | undefined;
  #staging: Staging | null = null;
  /** One action at a time; others are dropped, and the leader repeats them. */
  #isBusy = false;
  #isWatching = false;

  constructor({ name, dataDir }: { name: string; dataDir: string }, modules: HostUpgradeModules) {
    this.#name = name;
    this.#dataDir = dataDir;
    this.#files = upgradeFiles(dataDir);
    this.#modules = modules;
    void this.#watch();
  }

  async report(): Promise<HostReport> {
    this.#installation ??= Promise.all([sha256Of(ownExecutable), ownerProblem(this.#dataDir)]);
    this.#installation.catch(() => {
      this.#installation = undefined;
    });
    const [[sha256, problem], working] = await Promise.all([
      this.#installation,
      this.#modules.workingParts(),
    ]);
    const { original } = this.#files;
    return {
      architecture: process.arch as Architecture,
      sha256,
      isChanged: existsSync(original) && !isSameFile(original, ownExecutable),
      uptimeMs: Math.round(process.uptime() * 1000),
      obstacle: problem ?? replacedProblem(),
      working,
      staging: this.#staging,
      trial: await readTrial(this.#files),
    };
  }

  /** Starts the action, whose result appears in later reports. Throws AgentError unless the store permits it. */
  async perform(action: Action): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    let work: Promise<void> = Promise.resolve();
    try {
      const mandate = await this.#modules.mandate();
      if (!permits(mandate, this.#name, action))
        throw new UpgradeError("upgrade.conflict", `no upgrade lets ${this.#name} ${action} now`);
      work = action === "finish" ? this.#finish() : this.#act(action, mandate!);
    } finally {
      void work
        .catch((error) =>
          this.#modules.logger.warn({ action, error: messageOf(error) }, "upgrade step failed"),
        )
        .finally(() => {
          this.#isBusy = false;
        });
    }
  }

  #act(action: Exclude<Action, "finish">, mandate: Mandate): Promise<void> {
    if (action === "stage") return this.#stage(mandate);
    return action === "switch" ? this.#switch(mandate) : this.#accept(mandate);
  }

  async #stage(mandate: Mandate): Promise<void> {
    const id = stagingId(mandate);
    this.#staging = { id, state: "working", detail: "" };
    try {
      this.#staging = { id, state: "ready", detail: await this.#prepare(mandate) };
    } catch (error) {
      const isTransient = error instanceof AgentError && error.code === "upgrade.unavailable";
      this.#staging = { id, state: isTransient ? "interrupted" : "failed", detail: messageOf(error) };
    }
    void this.#watch();
  }

  /** Returns the executable's version. */
  async #prepare(mandate: Mandate): Promise<string> {
    const files = this.#files;
    const { obstacle, isChanged } = await this.report();
    if (obstacle) throw new UpgradeError("upgrade.conflict", obstacle);
    const executable = executableOf(mandate);
    if (isUndecided(await readTrial(files)))
      throw new UpgradeError("upgrade.unavailable", "its watchdog has not finished");
    if (this.#upgradeId() !== mandate.id) await removeUpgradeFiles(files);
    await replaceFile(files.id, mandate.id, privately);
    await mkdir(files.executables, { recursive: true, mode: 0o700 });
    if (!existsSync(files.original)) await link(process.execPath, files.original);
    if (!(await this.#isStaged(executable))) {
      await rm(files.staged, { force: true });
      // As a link, the original executable is recognized as unchanged when it runs again.
      if (isChanged && executable.sha256 === (await sha256Of(files.original)))
        await link(files.original, files.staged);
      else await this.#download(executable);
    }
    return tryExecutable(files);
  }

  async #download({ sha256, bytes }: Executable): Promise<void> {
    await saveGuarded(
      { directory: dirname(process.execPath), bytes },
      this.#modules.download(sha256),
      (chunks) => saveExecutable(this.#files.staged, sha256, chunks),
    );
  }

  async #switch(mandate: Mandate): Promise<void> {
    const files = this.#files;
    const id = trialId(mandate);
    const trial = await readTrial(files);
    if (trial?.id === id || isUndecided(trial)) return;
    try {
      if (!mandate.isCancelling && !(await this.#isStaged(executableOf(mandate))))
        throw new UpgradeError("upgrade.conflict", `${files.staged} is missing or damaged`);
      const source = mandate.isCancelling ? files.original : files.staged;
      // A cancellation came before this host was changed.
      if (!existsSync(source) || isSameFile(source, process.execPath))
        throw new UpgradeError("upgrade.conflict", "there is no other executable to start");
      this.#modules.logger.info({ upgrade: mandate.id, source }, "restarting with another executable");
      await beginTrial(files, { id, source, timeoutMs: mandate.timeoutMs });
    } catch (error) {
      if (!isUndecided(await readTrial(files))) await failTrial(files, id, messageOf(error));
    }
  }

  /** The agent that began the trial may still be running, and must not accept it. */
  async #accept(mandate: Mandate): Promise<void> {
    const isOnTrial = !isSameFile(ownExecutable, `${this.#files.executables}/previous`);
    if (isOnTrial && (await readTrial(this.#files))?.id === trialId(mandate)) await acceptTrial(this.#files);
  }

  async #finish(): Promise<void> {
    if (isUndecided(await readTrial(this.#files))) return;
    this.#staging = null;
    await rm(this.#files.uploads, { recursive: true, force: true });
    await removeUpgradeFiles(this.#files);
  }

  async #watch(): Promise<void> {
    const { clock, signal, logger } = this.#modules;
    if (this.#isWatching) return;
    this.#isWatching = true;
    while (this.#upgradeId() !== null) {
      await sleep(clock, checkMs, signal);
      if (signal.aborted) return;
      await this.#check().catch((error) =>
        logger.debug({ error }, "failed to check the upgrade; will retry"),
      );
    }
    this.#isWatching = false;
  }

  async #check(): Promise<void> {
    if (this.#isBusy) return;
    // The agent that began the trial may have been killed before it started the watchdog.
    if (isUndecided(await readTrial(this.#files))) return startWatchdog();
    if (this.#upgradeId() !== null && !isUnfinished(await this.#modules.mandate()))
      await this.perform("finish");
  }

  #upgradeId(): string | null {
    return existsSync(this.#files.id) ? readFileSync(this.#files.id, "utf8") : null;
  }

  async #isStaged({ sha256 }: Executable): Promise<boolean> {
    return existsSync(this.#files.staged) && (await sha256Of(this.#files.staged)) === sha256;
  }
}

function executableOf({ executables }: Mandate): Executable {
  const executable = executables.find(({ architecture }) => architecture === process.arch);
  if (executable) return executable;
  throw new UpgradeError("upgrade.conflict", `the upgrade has no executable for ${process.arch}`);
}

async function sha256Of(path: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of createReadStream(path, { highWaterMark: 256 * 1024 })) hash.update(chunk);
  return hash.digest("hex");
}
