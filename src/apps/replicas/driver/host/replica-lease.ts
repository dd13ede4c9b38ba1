/** The lease of a project as one of its replicas uses it, and how a frozen replica is stopped. */
import { readdirSync } from "node:fs";
import { sleep } from "../../../../base/sleep.ts";
import { readOrEmpty } from "../../../../host/read-file.ts";
import { replicaNeedsOf } from "../../../../units/core/replica.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { type LeasePlace, leaseSliceOf, watchdogUnitOf } from "../core/lease-units.ts";
import type { ReplicaUnit } from "../core/unit.ts";
import { standbyIn } from "../core/volume-gate.ts";
import type { ProjectLease } from "./freezer.ts";
import { kill } from "./programs.ts";
import type { ReplicaHost } from "./replica-host.ts";

const pollMs = 20;

/** Null unless the replica is leased, and this host can freeze it. `changed` is called at each freeze and thaw. */
export function leaseOf(unit: ReplicaUnit, host: ReplicaHost, changed: () => void): ReplicaLease | null {
  if (!replicaNeedsOf(unit.options)?.leased) return null;
  const lease = host.local.freezer.leaseOf(projectOf(unit.settings.service));
  return lease && new ReplicaLease(unit, host, lease, changed);
}

export class ReplicaLease {
  readonly place: LeasePlace;
  readonly #unit: string;
  readonly #project: string;
  readonly #host: ReplicaHost;
  readonly #lease: ProjectLease;
  readonly #changed: () => void;
  #isClosed = false;

  constructor(unit: ReplicaUnit, host: ReplicaHost, lease: ProjectLease, changed: () => void) {
    this.#unit = unit.name;
    this.#project = projectOf(unit.settings.service);
    this.#host = host;
    this.#lease = lease;
    this.#changed = changed;
    this.place = {
      slice: leaseSliceOf(this.#project, unit.settings.lowPriority === true),
      watchdog: watchdogUnitOf(this.#project),
      directory: lease.directory,
    };
    lease.listen(changed);
  }

  get isFrozen(): boolean {
    return this.#lease.isFrozen;
  }

  get problem(): string {
    return `waiting for the lease of ${this.#project}, which its standby or the leader grants`;
  }

  install(): void {
    this.#lease.listen(this.#changed);
    this.#lease.install();
  }

  uninstall(): void {
    this.#lease.unlisten(this.#changed);
    this.#lease.uninstall();
  }

  close(): void {
    this.#isClosed = true;
    this.#lease.unlisten(this.#changed);
  }

  /**
   * Calls `stopUnit` when the replica is thawed. If it will never be, its processes are killed first, and so are the commands that systemd
   * starts for the stop. Returns whether those may not have run.
   */
  async stop(stopUnit: () => Promise<void>): Promise<boolean> {
    const { clock } = this.#host;
    let wasFrozen = false;
    while (this.isFrozen && this.#processes().length > 0) {
      if (this.#isClosed) throw new Error("the unit driver is closed");
      wasFrozen = true;
      if (this.#killIfAbandoned()) break;
      await sleep(clock, 5 * pollMs);
    }
    const stopped = stopUnit().then(() => true);
    while (!(await Promise.race([stopped, sleep(clock, pollMs)]))) {
      if (!this.isFrozen) continue;
      wasFrozen = true;
      this.#killIfAbandoned();
    }
    return wasFrozen;
  }

  /** SIGKILL ends a frozen process without letting it run. */
  #killIfAbandoned(): boolean {
    const { registry, machine } = this.#host.cluster;
    const record = standbyIn(registry, this.#project);
    const isReplaced = registry.revision > 0 && (record?.primary !== machine || record.pairing?.revoked);
    if (!isReplaced && !this.#lease.isReleased && !this.#host.local.freezer.isLeaving) return false;
    for (const pid of this.#processes()) kill(pid);
    return true;
  }

  /** systemd puts an underscore before a name that could be that of a cgroup's file. */
  #processes(): number[] {
    const slice = `${this.#lease.groups}/${this.place.slice}`;
    return [this.#unit, `_${this.#unit}`].flatMap((name) => processesIn(`${slice}/${name}`));
  }
}

function processesIn(group: string): number[] {
  try {
    const own = readOrEmpty(`${group}/cgroup.procs`).split("\n").map(Number);
    const children = readdirSync(group, { withFileTypes: true }).filter((entry) => entry.isDirectory());
    return [
      ...own.filter((pid) => pid > 1),
      ...children.flatMap(({ name }) => processesIn(`${group}/${name}`)),
    ];
  } catch {
    // The unit has no cgroup, or has just lost it.
    return [];
  }
}
