/** Carries out the plan's faults, and ends each when its time is over. */
import type { Host } from "./host.ts";
import { fairWeather, type SimNetwork } from "./network.ts";
import type { Operator } from "./operator.ts";
import type { Fault, Plan } from "./plan.ts";
import type { Turns } from "./turns.ts";

export interface FaultModules {
  readonly plan: Plan;
  readonly turns: Turns;
  readonly hosts: readonly Host[];
  readonly network: SimNetwork;
  readonly operator: Operator;
  readonly narrate: (line: string) => void;
}

/** What a disk does when all is well. */
const fairDisk = { writeFails: 0, writeShort: 0, syncFails: 0, latencyMs: [0.1, 0.4] as const };
/** Other files than the log's take the disk at once; what is free then holds a few records. */
const fullDiskFreeBytes = 4096;

export class Faults {
  readonly #modules: FaultModules;
  readonly #counts = new Map<string, number>();
  /** Ends all that lasts; each at most once. */
  readonly #endings = new Set<() => void>();
  #over = false;

  constructor(modules: FaultModules) {
    this.#modules = modules;
    const { plan, turns } = modules;
    for (const fault of plan.faults) {
      turns.agenda.at(fault.atMs, () => {
        if (!this.#over) turns.enter(null, () => this.begin(fault));
      });
    }
  }

  /** How many of each kind took place. */
  get counts(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.#counts].sort());
  }

  /** No fault begins any more, and all that last end now; who is down comes up. */
  end(): void {
    this.#over = true;
    for (const ending of [...this.#endings]) ending();
    const { hosts } = this.#modules;
    for (const host of hosts) host.up();
  }

  begin(fault: Fault): void {
    if (!this.#deed(fault)) return;
    this.#counts.set(fault.type, (this.#counts.get(fault.type) ?? 0) + 1);
    const { type, atMs, ...details } = fault;
    this.#modules.narrate(`fault ${type} ${JSON.stringify(details)}`);
  }

  /** Ends by `end`, after `ms` or with all others. */
  #lasting(ms: number, end: () => void): void {
    const { turns } = this.#modules;
    const ending = (): void => {
      if (this.#endings.delete(ending)) end();
    };
    this.#endings.add(ending);
    turns.after(ms, null, ending);
  }

  #down(host: Host, how: "kill" | "power", ms: number): boolean {
    if (!host.alive) return false;
    host.kill(how);
    this.#lasting(ms, () => host.up());
    return true;
  }

  /** Whether it took place. */
  #deed(fault: Fault): boolean {
    const { hosts, network, operator, turns } = this.#modules;
    const host = "host" in fault ? hosts[fault.host]! : null;
    switch (fault.type) {
      case "kill":
      case "power":
        return this.#down(host!, fault.type, fault.downMs);
      case "power-all": {
        for (const each of hosts) each.kill("power");
        this.#lasting(fault.downMs, () => {
          for (const each of hosts) each.up();
        });
        return true;
      }
      case "restart": {
        const { life } = host!;
        if (!life?.server) return false;
        host!.hangUp();
        turns.after(0, life.process, () => void life.scope.close());
        // Time to hand over and to close; whoever hangs is killed.
        this.#lasting(fault.downMs + this.#modules.plan.electionMs * 1.5, () => {
          if (host!.life === life) host!.kill("kill");
          host!.up();
        });
        return true;
      }
      case "freeze": {
        const { life } = host!;
        if (!life || life.process.late) return false;
        life.process.freeze();
        this.#lasting(fault.ms, () => life.process.thaw());
        return true;
      }
      case "partition":
        return this.#partition(fault);
      case "weather": {
        const { loss, duplication, delayMs, streamBreaks } = fault;
        const weather = { loss, duplication, delayMs, streamBreaks };
        network.weather = weather;
        this.#lasting(fault.ms, () => {
          if (network.weather === weather) network.weather = fairWeather;
        });
        return true;
      }
      case "slow-disk":
        host!.disk.faults.latencyMs = [fault.syncMs * 0.8, fault.syncMs * 1.2];
        this.#lasting(fault.ms, () => {
          host!.disk.faults.latencyMs = fairDisk.latencyMs;
        });
        return true;
      case "hung-disk":
        host!.disk.hangs++;
        this.#lasting(fault.ms, () => host!.disk.hangs--);
        return true;
      case "bad-disk":
        if (!host!.alive) return false;
        host!.diskSuspect = true;
        host!.disk.faults.syncFails = 1;
        this.#lasting(fault.downMs, () => {
          host!.disk.faults.syncFails = 0;
          // What the kernel takes for written and is not: no process may go on with it.
          host!.kill("power");
          host!.up();
        });
        return true;
      case "full-disk": {
        const { disk } = host!;
        host!.diskSuspect = true;
        const taken = Math.max(0, disk.freeBytes() - fullDiskFreeBytes);
        disk.otherBytes += taken;
        this.#lasting(fault.ms, () => {
          disk.otherBytes -= taken;
          host!.up();
        });
        return true;
      }
      case "bit-flip":
        return this.#flip(host!, fault.downMs);
      case "clock-step":
        host!.offsets.wallMs += fault.byMs;
        return true;
      case "move-leader":
        operator.moveLeader();
        return true;
      case "add":
        operator.add(fault.learner);
        return true;
      case "remove":
        if (!this.#mayGo(host!)) return false;
        operator.remove(host!);
        return true;
      case "replace":
        if (!this.#mayGo(host!)) return false;
        operator.replace(host!);
        return true;
      case "defragment": {
        const server = host!.server;
        if (!server) return false;
        turns.after(0, host!.life!.process, () => void server.admin.call("Defragment", {}).catch(() => {}));
        return true;
      }
    }
  }

  #partition({ side, oneWay, ms }: Extract<Fault, { type: "partition" }>): boolean {
    const { hosts, network } = this.#modules;
    const ids = (inside: boolean) =>
      hosts
        .filter(({ index, memberId }) => side.includes(index) === inside && memberId !== null)
        .map(({ memberId }) => memberId!);
    const [here, there] = [ids(true), ids(false)];
    if (here.length === 0 || there.length === 0) return false;
    const set = (cut: boolean): void => {
      for (const one of here) {
        for (const other of there) {
          network.cut(one, other, cut);
          if (!oneWay) network.cut(other, one, cut);
        }
      }
    };
    set(true);
    this.#lasting(ms, () => set(false));
    return true;
  }

  /** In the head of the oldest segment, where damage has to be noticed. */
  #flip(host: Host, downMs: number): boolean {
    const { operator } = this.#modules;
    // One member at a time may lose its log for good, and only while the others are enough.
    if (!host.alive || !this.#mayGo(host) || !operator.idle) return false;
    host.kill("power");
    const segments = host.disk.names.paths().filter((path) => path.endsWith(".wal"));
    const oldest = segments.sort()[0];
    if (oldest === undefined || segments.length < 2) {
      this.#lasting(downMs, () => host.up());
      return true;
    }
    const inode = host.disk.names.get(oldest)!;
    inode.flip(host.random.below(Math.min(inode.bytes.length, 256)), host.random.below(8));
    host.flipped = true;
    this.#lasting(downMs, () => host.up());
    return true;
  }

  /** Whether the cluster can do without this member: it knows three voters, and no other has lost its log. */
  #mayGo(host: Host): boolean {
    const { hosts } = this.#modules;
    const leader = hosts.find(({ server }) => server?.shell.role === "leader")?.server;
    if (!leader || host.memberId === null || hosts.some(({ flipped }) => flipped)) return false;
    return leader.voters().length >= 3;
  }
}
