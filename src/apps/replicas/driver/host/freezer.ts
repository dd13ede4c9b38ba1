/** Keeps the deadlines of the projects' leases, and gives them to the watchdogs (core/lease-units.ts). */
import {
  closeSync,
  constants,
  existsSync,
  mkdirSync,
  openSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { uptime } from "node:os";
import { errnoOf } from "../../../../base/errors.ts";
import { Instant } from "../../../../base/ids.ts";
import type { Clock, Timer } from "../../../../base/ports.ts";
import { sleep } from "../../../../base/sleep.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import { readOrEmpty } from "../../../../host/read-file.ts";
import { leaseFiles, leaseUnits, watchdogScript, watchdogUnitOf } from "../core/lease-units.ts";
import type { ProjectFreezer } from "./freezer-port.ts";
import { makeReachable } from "./run-parent.ts";

/** Everything that freezing needs on a host. */
export interface FreezerHost {
  /** The cgroup of system.slice. */
  readonly groups: string;
  /** Holds a directory for each project. */
  readonly directory: string;
  /** systemd's runtime unit directory. */
  readonly unitsDirectory: string;
  readonly clock: Clock;
}

const expired = Instant(Number.NEGATIVE_INFINITY);
/** A deadline that is this close may have passed for the watchdog. */
const marginMs = 50;
const deadlineDigits = 12;
const acknowledgement = { pollMs: 3, timeoutMs: 2000 } as const;

/** Null unless the host has the freezer of cgroup v2, systemd and bash. */
export function freezerHostOf(
  { runDirectory, driver }: { readonly runDirectory: string; readonly driver: "systemd" | "embedded" },
  clock: Clock,
): FreezerHost | null {
  if (driver !== "systemd") return null;
  // systemd's tree does not begin at the root in a container without a cgroup namespace.
  const root = /^0::(.*)\/init\.scope$/m.exec(readOrEmpty("/proc/1/cgroup"))?.[1] ?? "";
  const groups = `/sys/fs/cgroup${root}/system.slice`;
  if (!existsSync(`${groups}/cgroup.freeze`) || !["/usr/bin/bash", "/bin/bash"].some(existsSync)) return null;
  return { groups, directory: `${runDirectory}.leases`, unitsDirectory: "/run/systemd/system", clock };
}

export class Freezer implements ProjectFreezer {
  readonly #host: FreezerHost | null;
  readonly #leases = new Map<string, ProjectLease>();
  /** The host shuts down or leaves the cluster, so a stop cannot wait for a thaw. */
  isLeaving = false;

  constructor(host: FreezerHost | null = null) {
    this.#host = host;
  }

  get canFreeze(): boolean {
    return this.#host !== null;
  }

  async allow(project: string, until: Instant): Promise<void> {
    await this.leaseOf(project)?.allow(until);
  }

  async release(project: string): Promise<void> {
    const lease = this.leaseOf(project);
    await lease?.release();
    if (lease?.isUnused) this.#leases.delete(project);
  }

  /** Null on a host that cannot freeze. */
  leaseOf(project: string): ProjectLease | null {
    if (!this.#host) return null;
    const lease = this.#leases.get(project) ?? new ProjectLease(project, this.#host);
    this.#leases.set(project, lease);
    return lease;
  }
}

export class ProjectLease {
  readonly directory: string;
  readonly groups: string;
  readonly #project: string;
  readonly #host: FreezerHost;
  /** One for each leased replica on this host. It is called at each freeze and thaw. */
  readonly #listeners = new Set<() => void>();
  #until = expired;
  /** The content of the deadline's file. Empty if the project has no files. */
  #written: string;
  #wasFrozen: boolean;
  #timer: Timer | null = null;
  isReleased = false;

  /** Takes over the deadline of an earlier agent. */
  constructor(project: string, host: FreezerHost) {
    this.#project = project;
    this.#host = host;
    this.directory = `${host.directory}/${project}`;
    this.groups = host.groups;
    this.#written = readOrEmpty(`${this.directory}/${leaseFiles.deadline}`);
    if (this.#written)
      this.#until = Instant(host.clock.now() + Number.parseInt(this.#written, 10) * 10 - uptime() * 1000);
    this.#wasFrozen = this.#hasExpired;
  }

  /** After a freeze, it stays true until the watchdog has thawed the replicas. */
  get isFrozen(): boolean {
    return this.#wasFrozen || this.#hasExpired;
  }

  get isUnused(): boolean {
    return this.isReleased && this.#listeners.size === 0;
  }

  get #hasExpired(): boolean {
    return this.#host.clock.now() >= this.#until;
  }

  allow(until: Instant): Promise<void> {
    this.isReleased = false;
    return this.#move(until);
  }

  release(): Promise<void> {
    this.isReleased = true;
    return this.#move(expired);
  }

  listen(listener: () => void): void {
    this.#listeners.add(listener);
    this.#schedule();
  }

  unlisten(listener: () => void): void {
    this.#listeners.delete(listener);
    this.#schedule();
  }

  /** Call it before a replica's unit is loaded. */
  install(): void {
    const { directory, groups, unitsDirectory } = this.#host;
    makeReachable(directory);
    mkdirSync(this.directory, { recursive: true, mode: 0o700 });
    provide(`${this.directory}/${leaseFiles.script}`, watchdogScript);
    for (const [name, text] of leaseUnits(this.#project, this.directory, groups))
      provide(`${unitsDirectory}/${name}`, text);
    if (!this.#written) this.#write(this.#until);
  }

  /** Removes the files, unless a replica still needs them. */
  uninstall(): void {
    if (this.#listeners.size > 0) return;
    const { directory, groups, unitsDirectory } = this.#host;
    for (const name of leaseUnits(this.#project, this.directory, groups).keys())
      rmSync(`${unitsDirectory}/${name}`, { force: true });
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 3, retryDelay: 1 });
    this.#written = "";
    try {
      rmdirSync(directory);
    } catch {
      // Another project has files there.
    }
  }

  async #move(until: Instant): Promise<void> {
    // The timer is late if the agent was stopped.
    if (this.#hasExpired) this.#notify();
    // The watchdog reads the file again before it freezes, so it need not be woken for a later deadline.
    const isRenewal = until >= this.#until && this.#host.clock.now() + marginMs < this.#until;
    if (this.#written) this.#write(until);
    this.#until = until;
    try {
      if (this.#written && !isRenewal) await this.#awaitWatchdog();
    } finally {
      this.#notify();
    }
  }

  #write(until: Instant): void {
    // In this order, a pause between the two clocks makes the deadline earlier.
    const uptimeMs = uptime() * 1000;
    const hundredths = Math.max(0, Math.floor((uptimeMs + until - this.#host.clock.now()) / 10));
    const word = `${hundredths}`.padStart(deadlineDigits, "0");
    const text = `${word} ${word}\n`;
    const descriptor = openSync(
      `${this.directory}/${leaseFiles.deadline}`,
      constants.O_WRONLY | constants.O_CREAT,
    );
    try {
      writeSync(descriptor, text);
    } finally {
      closeSync(descriptor);
    }
    this.#written = text;
  }

  /** Without a watchdog, the replicas are stopped or frozen, and the next one reads the file. */
  async #awaitWatchdog(): Promise<void> {
    const { clock } = this.#host;
    const endAt = clock.now() + acknowledgement.timeoutMs;
    while (readOrEmpty(`${this.directory}/${leaseFiles.applied}`) !== this.#written) {
      if (!wake(`${this.directory}/${leaseFiles.wake}`)) return;
      if (clock.now() > endAt) {
        const unit = watchdogUnitOf(this.#project);
        throw unavailable(`${unit} does not respond; restart it with systemctl kill --signal=KILL ${unit}`);
      }
      await sleep(clock, acknowledgement.pollMs);
    }
  }

  #notify(): void {
    const isFrozen = this.#hasExpired;
    const hasChanged = isFrozen !== this.#wasFrozen;
    this.#wasFrozen = isFrozen;
    this.#schedule();
    if (hasChanged) for (const listener of this.#listeners) listener();
  }

  #schedule(): void {
    this.#timer?.cancel();
    const isAwaited = this.#listeners.size > 0 && !this.#wasFrozen;
    this.#timer = isAwaited ? this.#host.clock.at(this.#until, () => this.#notify()) : null;
  }
}

/** False if the FIFO has no reader. */
function wake(path: string): boolean {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, constants.O_WRONLY | constants.O_NONBLOCK);
    writeSync(descriptor, "\n");
    return true;
  } catch (error) {
    return !["ENOENT", "ENXIO", "EPIPE"].includes(errnoOf(error) ?? "");
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** Leaves an equal file alone, because systemd asks for a reload when a unit's file is newer. */
function provide(path: string, text: string): void {
  if (readOrEmpty(path) !== text) replaceFile(path, text);
}

function replaceFile(path: string, text: string): void {
  writeFileSync(`${path}.new`, text, { mode: 0o644 });
  renameSync(`${path}.new`, path);
}
