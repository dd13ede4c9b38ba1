/**
 * Members on hosts of the lab: each with its own kernel namespaces, a real systemd that starts the agent again, a small disk
 * for its data and a port of a switch that can lose frames. The clients have a port of that switch, too.
 */
import { copyFileSync, cpSync, existsSync, mkdirSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { type Host, Lab } from "../lab/hosts.ts";
import { diskFolder, HostDisk, sweepDisks } from "./host-disk.ts";
import { log, makeVersion, program, service } from "./lab-program.ts";
import { startCompanions } from "./lab-units.ts";
import { type FaultKind, lanes } from "./plan.ts";
import type { Birth, Companions, Losses, Site, Undo } from "./site.ts";
import { clockSkipReason, moveWallClock } from "./wall-clock.ts";

const dataDirectory = "/var/lib/argosy";
/** Two versions of the program; hosts see both, it is this machine's directory. */
const versions = ["present", "next"] as const;

export class LabSite implements Site {
  readonly can: ReadonlySet<FaultKind>;
  readonly slots: number;
  readonly #lab: Lab;
  readonly #directory: string;
  readonly #flags: Readonly<Record<string, string>>;
  readonly #births = new Map<number, Birth>();
  readonly #disks: readonly HostDisk[];
  /** Which of `versions` a slot runs. */
  readonly #version: number[];
  /** What uses a host waits while it is off. */
  readonly #busy = new Map<number, Promise<unknown>>();

  private constructor(
    { lab, directory, disks }: { lab: Lab; directory: string; disks: readonly HostDisk[] },
    flags: Readonly<Record<string, string>>,
  ) {
    this.#lab = lab;
    this.#directory = directory;
    this.#flags = flags;
    this.slots = lab.hosts.length;
    this.#disks = disks;
    this.#version = lab.hosts.map(() => 0);
    const all: FaultKind[] = [...lanes.process, ...lanes.network, ...lanes.disk, ...lanes.members];
    this.can = new Set(all.filter((kind) => kind !== "clock" || clockSkipReason() === undefined));
  }

  /** Boots `slots` hosts with their disks; no member is started. This process must be in a network namespace of its own. */
  static async make(slots: number, flags: Readonly<Record<string, string>>): Promise<LabSite> {
    await sweepDisks();
    const directory = `${diskFolder}${process.pid}`;
    await mkdir(directory);
    for (const [i, version] of versions.entries()) await makeVersion(join(directory, version), i);
    const lab = await Lab.up(slots, { init: "systemd" });
    const disks: HostDisk[] = [];
    const site = new LabSite({ lab, directory, disks }, flags);
    try {
      await lab.uplink(process.pid);
      for (const host of lab.hosts) {
        disks.push(
          await HostDisk.make({ image: join(directory, `${host.name}.img`), at: dataDirectory }, host),
        );
      }
      await Promise.all(lab.hosts.map((_, slot) => site.#prepare(slot)));
      return site;
    } catch (error) {
      await site[Symbol.asyncDispose]();
      throw error;
    }
  }

  name(slot: number): string {
    return `m${slot + 1}`;
  }

  peerUrl(slot: number): string {
    return `http://${this.#host(slot).ip}:2380`;
  }

  clientUrl(slot: number): string {
    return `http://${this.#host(slot).ip}:2379`;
  }

  start(slot: number, birth: Birth): Promise<void> {
    return this.#exclusive(slot, async () => {
      this.#births.set(slot, birth);
      await this.#launch(slot);
    });
  }

  stop(slot: number): Promise<void> {
    return this.#exclusive(slot, async () => {
      this.#births.delete(slot);
      await this.#host(slot).must("systemctl stop argosy 2>/dev/null || true");
    });
  }

  wipe(slot: number): Promise<void> {
    return this.#exclusive(slot, () => this.#disks[slot]!.empty());
  }

  /** systemd brings the process back after a moment, or when the undo is called, whichever is later. */
  async kill(slots: readonly number[]): Promise<Undo> {
    const hold = "mkdir -p /run/hold && touch /run/hold/argosy";
    const shot = "systemctl kill --signal=KILL --kill-whom=main argosy || true";
    await Promise.all(slots.map((slot) => this.#host(slot).must(`${hold}; ${shot}`)));
    return async () => {
      await Promise.all(slots.map((slot) => this.#host(slot).must("rm -f /run/hold/argosy")));
    };
  }

  async power(slot: number): Promise<Undo> {
    const host = this.#host(slot);
    const off = Promise.withResolvers<void>();
    const on = Promise.withResolvers<void>();
    const whole = this.#exclusive(slot, async () => {
      await this.#disks[slot]!.go();
      await host.powerOff();
      off.resolve();
      await on.promise;
      await host.boot();
      await this.#prepare(slot);
      await this.#launch(slot);
    });
    whole.catch(off.reject);
    await off.promise;
    return async () => {
      on.resolve();
      await whole;
    };
  }

  async pause(slot: number): Promise<Undo> {
    const host = this.#host(slot);
    // The process as this machine numbers it: after a restart another one must not be woken instead.
    const pid = await this.#pid(slot);
    await host.must(`kill -STOP ${pid.inside}`);
    return async () => void (await host.exec(`kill -CONT ${pid.inside}`));
  }

  upgrade(slot: number): Promise<void> {
    return this.#exclusive(slot, async () => {
      this.#version[slot] = 1 - this.#version[slot]!;
      const host = this.#host(slot);
      await host.must(`ln -sfn ${this.#executable(slot)} ${program}.new && mv -T ${program}.new ${program}`);
      if (this.#births.has(slot)) await host.must("systemctl restart argosy");
    });
  }

  async clock(slot: number, stepSeconds: number): Promise<Undo> {
    const { outside } = await this.#pid(slot);
    await moveSurely(outside, stepSeconds);
    // Gone with the process, if that was restarted meanwhile.
    return () => moveSurely(outside, 0).catch(() => undefined);
  }

  async lose(ways: readonly Losses[], percent: number): Promise<Undo> {
    const numbered = ways.map(({ from, to }): [number | "up", number | "up"] => [portOf(from), portOf(to)]);
    return this.#lab.lose(numbered, percent);
  }

  async cable(slot: number): Promise<Undo> {
    const host = this.#host(slot);
    await host.cableOff();
    return () => host.cableOn().catch(() => undefined);
  }

  diskFull(slot: number): Promise<Undo> {
    return this.#disk(slot, (disk) => disk.full());
  }

  diskStall(slot: number): Promise<Undo> {
    return this.#disk(slot, (disk) => disk.stall());
  }

  diskSlow(slot: number, syncMs: number): Promise<Undo> {
    return this.#disk(slot, (disk) => disk.slow(syncMs, join(this.#directory, "slow-disk.log")));
  }

  accompany = (): Promise<Companions> => startCompanions(this.#lab.hosts, program);

  async keep(directory: string): Promise<void> {
    mkdirSync(directory, { recursive: true });
    for (const [slot, host] of this.#lab.hosts.entries()) {
      if (!host.on) await host.boot().then(() => this.#disks[slot]!.mount());
      const into = join(directory, this.name(slot));
      mkdirSync(into, { recursive: true });
      cpSync(join(host.root, dataDirectory), join(into, "data"), { recursive: true });
      // The spare may never have been used.
      if (existsSync(join(host.root, log))) copyFileSync(join(host.root, log), join(into, "log"));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.#disks.map((disk) => disk.go()));
    await this.#lab.down();
    await Promise.allSettled(this.#disks.map((disk) => disk.remove()));
    await rm(this.#directory, { recursive: true, force: true });
  }

  #host(slot: number): Host {
    return this.#lab.host(slot + 1);
  }

  #executable(slot: number): string {
    return join(this.#directory, versions[this.#version[slot]!]!);
  }

  /** Begins and ends while the host is on. */
  async #disk(slot: number, act: (disk: HostDisk) => Promise<Undo>): Promise<Undo> {
    const undo = await this.#exclusive(slot, () => act(this.#disks[slot]!));
    return () => this.#exclusive(slot, undo);
  }

  /** After each boot: the disk, and the program under its name. */
  async #prepare(slot: number): Promise<void> {
    await this.#disks[slot]!.mount();
    await this.#host(slot).must(`ln -sfn ${this.#executable(slot)} ${program}`);
  }

  async #launch(slot: number): Promise<void> {
    const birth = this.#births.get(slot);
    if (!birth) return;
    const host = this.#host(slot);
    const flags = {
      name: this.name(slot),
      "data-dir": dataDirectory,
      "initial-cluster": birth.initialCluster,
      "initial-cluster-state": birth.state,
      "agent-ttl": "6s",
      ...this.#flags,
    };
    const words = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    host.write("/etc/systemd/system/argosy.service", service(words));
    await host.must("systemctl daemon-reload && systemctl start --no-block argosy");
  }

  async #pid(slot: number): Promise<{ inside: number; outside: number }> {
    const host = this.#host(slot);
    const inside = Number(await host.must("systemctl show --property=MainPID --value argosy"));
    if (!inside) throw new Error("no member runs there");
    return { inside, outside: host.outsidePid(inside) };
  }

  /** One after the other for each slot: nothing else is done to a host that is off. */
  #exclusive<Result>(slot: number, act: () => Promise<Result>): Promise<Result> {
    const before = this.#busy.get(slot) ?? Promise.resolve();
    const result = before.then(act, act);
    this.#busy.set(
      slot,
      result.catch(() => undefined),
    );
    return result;
  }
}

function portOf(place: number | "clients"): number | "up" {
  return place === "clients" ? "up" : place + 1;
}

/** A thread that reads the clock at that instant stands in the way; a moment later it does not. */
async function moveSurely(pid: number, stepSeconds: number): Promise<void> {
  for (let tries = 0; ; tries++) {
    try {
      return moveWallClock(pid, stepSeconds);
    } catch (error) {
      if (tries === 5) throw error;
    }
    await pause(10);
  }
}
