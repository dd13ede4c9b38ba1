/**
 * Checks each disk that this host's store, images and volumes are on. Every file call runs in the thread pool, at most one per disk, and
 * the verdict never waits for one.
 */

import { realpath } from "node:fs/promises";
import { readOrEmpty } from "../../../../host/read-file.ts";
import type { DiskFault, HostChecks } from "../../../../units/core/host-checks.ts";
import type { StoredFault } from "../../../../units/core/host-record.ts";
import { completedWrites, type Mount, mountOf, PendingWrite } from "../core/disks.ts";
import { DiskProbe } from "./disk-probe.ts";

export interface Directory {
  readonly path: string;
  /**
   * `store` is never unmounted while the agent runs. A `host-path` may be read-only on purpose. A standby's `pool` is not written to,
   * because an idle one must stay unchanged, and a full one would be as full on another host.
   */
  readonly kind: "store" | "managed" | "host-path" | "pool";
  /** Absent for the store and the images. */
  readonly service?: string;
}

interface Disk extends Directory {
  readonly mount: Mount;
  readonly probe: DiskProbe;
  pending: PendingWrite | null;
  fault: DiskFault | null;
  hasWorked: boolean;
}

const disksMax = 8;
/** In checks. A disk may be mounted on a directory that is already in use. */
const rescanEvery = 20;

export class DiskChecks {
  #disks: Disk[] = [];
  /** By device, the directories on it. */
  #users = new Map<string, Directory[]>();
  #scanned = "";
  #isScanning = false;
  #checks = 0;
  #isClosed = false;

  /** Call it every `hostTimings.check`. Of the directories on one disk, the first is used. `known` is the host's stored fault. */
  check(directories: readonly Directory[], known?: StoredFault): HostChecks["disk"] {
    const wanted = JSON.stringify([Math.floor(this.#checks++ / rescanEvery), directories]);
    if (wanted !== this.#scanned && !this.#isScanning) {
      this.#scanned = wanted;
      void this.#scan(directories);
    }
    for (const disk of this.#disks) {
      if (!disk.pending) void this.#probe(disk, known);
      else if (disk.pending.isHungAfter(completedWrites(disk.mount, readOrEmpty("/proc/diskstats"))))
        disk.fault = "hung";
    }
    // Writes to a hung disk can use up the thread pool, and the other disks then seem to hang too.
    const faulty = this.#disks
      .filter(({ fault }) => fault)
      .sort((a, b) => (b.pending?.checks ?? 0) - (a.pending?.checks ?? 0));
    const users = faulty.flatMap(({ mount }) => this.#users.get(mount.device)!).map(({ service }) => service);
    const services = users.every((each) => each !== undefined) ? [...new Set(users)] : undefined;
    return faulty[0] && { fault: faulty[0].fault!, path: faulty[0].path, services };
  }

  close(): void {
    this.#isClosed = true;
    this.#replace([]);
  }

  async #probe(disk: Disk, known: StoredFault | undefined): Promise<void> {
    disk.pending = new PendingWrite();
    const fault = await (disk.kind === "pool" ? disk.probe.runWithoutWriting() : disk.probe.run());
    if (disk.kind !== "store" || !this.#disks.includes(disk)) await disk.probe.close();
    disk.pending = null;
    disk.hasWorked ||= fault === null || (known?.kind === "read-only" && known.path === disk.path);
    const isIntended = fault === "read-only" && disk.kind === "host-path" && !disk.hasWorked;
    disk.fault = isIntended ? null : fault;
  }

  async #scan(directories: readonly Directory[]): Promise<void> {
    this.#isScanning = true;
    const mountInfo = readOrEmpty("/proc/self/mountinfo");
    const disks = new Map<string, Disk>();
    const users = new Map<string, Directory[]>();
    for (const directory of directories) {
      const { path, kind } = directory;
      const real = await realpath(`${path}/`).catch(() => null);
      // A volume is created when its replica starts.
      if (!real && kind === "managed") this.#scanned = "";
      const mount = real && mountOf(real, mountInfo);
      if (!mount) continue;
      users.set(mount.device, [...(users.get(mount.device) ?? []), directory]);
      if (disks.has(mount.device) || disks.size === disksMax) continue;
      const known = this.#disks.find((disk) => disk.path === path && disk.mount.device === mount.device);
      const probe = new DiskProbe(path);
      disks.set(
        mount.device,
        known ?? { path, kind, mount, probe, pending: null, fault: null, hasWorked: false },
      );
    }
    this.#isScanning = false;
    this.#users = users;
    if (!this.#isClosed) this.#replace([...disks.values()]);
  }

  #replace(disks: Disk[]): void {
    for (const disk of this.#disks) if (!disks.includes(disk) && !disk.pending) void disk.probe.close();
    this.#disks = disks;
  }
}
