/**
 * The lab: several Linux hosts on one machine, on one switch, each with a real systemd (or a bare reaper) as process 1.
 * Three hosts are up in about two seconds. Needs root; `skipReason` says what is missing.
 *
 *     await using lab = await Lab.up(3, { init: "systemd" });
 *     await lab.host(1).must("echo hello > /etc/motd");
 *     await lab.cut(1, 2);
 */
import { Host } from "./host.ts";
import type { Init, System } from "./host-script.ts";
import { Place } from "./place.ts";
import { type Repair, Switch, type Way } from "./switch.ts";
import { reportUsage } from "./usage.ts";

export { until } from "../support/until.ts";
export type { Outcome } from "./command.ts";
export type { Host, Spawned } from "./host.ts";
export { skipReason } from "./place.ts";
export { stockRootSkipReason } from "./stock-root.ts";

export interface LabOptions {
  /** Process 1 of each host. Default: systemd. */
  readonly init?: Init;
  /** By host number. Default: local. For `debian-13`, call `stockRootSkipReason` first. */
  readonly systems?: Readonly<Record<number, System>>;
  /** The numbers of the hosts that get a drive, for power cuts and disk faults. */
  readonly drives?: readonly number[];
  /** The numbers of the hosts that keep their volumes on a second drive. */
  readonly volumeDrives?: readonly number[];
  /** The first three numbers of the lab's /24. Default: 10.79.x, x by this process's pid. */
  readonly subnet?: string;
}

export class Lab implements AsyncDisposable {
  readonly hosts: readonly Host[];
  readonly #switch: Switch;
  readonly #place: Place;

  private constructor(place: Place, wires: Switch, hosts: readonly Host[]) {
    this.#place = place;
    this.#switch = wires;
    this.hosts = hosts;
  }

  /** Boots `count` hosts, all at once. A failure takes back what was made. */
  static async up(
    count: number,
    { init = "systemd", systems, drives = [], volumeDrives = [], subnet }: LabOptions = {},
  ): Promise<Lab> {
    const place = await Place.claim(`${process.pid}`);
    let hosts: Host[] = [];
    try {
      const wires = await Switch.make(place.switch, subnet ?? `10.79.${process.pid % 254}`);
      hosts = Array.from(
        { length: count },
        (_, i) =>
          new Host(
            {
              number: i + 1,
              init,
              system: systems?.[i + 1] ?? "local",
              hasDrive: drives.includes(i + 1),
              hasVolumeDrive: volumeDrives.includes(i + 1),
            },
            { place, switch: wires },
          ),
      );
      await Promise.all(hosts.map((host) => host.boot()));
      return new Lab(place, wires, hosts);
    } catch (error) {
      await Promise.allSettled(hosts.map((host) => host.powerOff()));
      await place.release();
      throw error;
    }
  }

  /** Host `number`, from 1. */
  host(number: number): Host {
    const host = this.hosts[number - 1];
    if (!host) throw new Error(`the lab has no host ${number}`);
    return host;
  }

  /** The two hosts no longer reach each other. */
  cut(one: number, other: number): Promise<Repair> {
    return this.lose([
      [one, other],
      [other, one],
    ]);
  }

  /** Packets from `from` no longer reach `to`. ARP still does, because the other direction would soon fail without it. */
  cutOneWay(from: number, to: number): Promise<Repair> {
    return this.#switch.drop([[from, to]], "ether type != arp");
  }

  /** Loses `percent` of the frames that go these ways. */
  lose(ways: readonly Way[], percent = 100): Promise<Repair> {
    return this.#switch.drop(ways, percent === 100 ? "" : `numgen random mod 100 < ${percent}`);
  }

  /** Loses `percent` of the frames to a host, and as many of those from it. */
  loseAtRandom(number: number, percent: number): Promise<Repair> {
    return this.lose(this.#waysOf(number), percent);
  }

  /** Silently drops a host's packets of more than `bytes`. Unlike `setMtu`, it also affects TCP, which a veth pair carries unsegmented. */
  loseLargePackets(number: number, bytes = 1400): Promise<Repair> {
    return this.#switch.drop(this.#waysOf(number), `meta length > ${bytes}`);
  }

  /** Silently drops the packets to one port of a host, like a cloud provider's firewall. */
  blockPort(number: number, protocol: "tcp" | "udp", port: number): Promise<Repair> {
    const inbound = this.#waysOf(number).filter(([, to]) => to === number);
    return this.#switch.drop(inbound, `${protocol} dport ${port}`);
  }

  #waysOf(number: number): Way[] {
    const others = ["up" as const, ...this.hosts.map((_, at) => at + 1)].filter((port) => port !== number);
    return others.flatMap((other): Way[] => [
      [other, number],
      [number, other],
    ]);
  }

  /** Sets the MTU of a host's port on the switch. */
  setMtu(number: number, bytes: number): Promise<void> {
    return this.#switch.setMtu(number, bytes);
  }

  /** Packets cross the switch at their size on a wire, and the hosts merge them again with GRO. */
  async segmentPackets(): Promise<void> {
    for (const [at, host] of this.hosts.entries()) {
      await this.#switch.segment(at + 1);
      await host.must("ethtool -K eth0 gro on");
    }
  }

  /** Gives the network namespace of process `pid` a port of the switch. A test's process must have a namespace of its own. */
  uplink(pid: number, device = "lab0"): Promise<void> {
    return this.#switch.uplink(pid, device);
  }

  /** Adds a TAP device to the switch, and returns its network namespace. */
  addTap(name: string): Promise<string> {
    return this.#switch.addTap(name);
  }

  /** All cuts are undone and all cables are in. */
  async heal(): Promise<void> {
    await this.#switch.heal();
    await Promise.all(this.hosts.filter((host) => host.on).map((host) => host.cableOn()));
  }

  /** Powers all hosts off and removes every trace. */
  async down(): Promise<void> {
    await Promise.allSettled(this.hosts.map((host) => host.powerOff()));
    const cpuSeconds = this.hosts.reduce((sum, host) => sum + host.cpuMs / 1000, 0);
    reportUsage({ hosts: this.hosts.length, cpuSeconds });
    await this.#place.release();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.down();
  }
}
