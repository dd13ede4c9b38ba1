/** During a rollout, connects to the ports of a replica's routes until each has accepted once. It never affects the replica's health. */
import { readFile } from "node:fs/promises";
import { networkInterfaces } from "node:os";
import { Instant } from "../../../../base/ids.ts";
import type { Timer } from "../../../../base/ports.ts";
import { replicaNeedsOf } from "../../../../units/core/replica.ts";
import type { SystemdState } from "../../../../units/core/state.ts";
import { listenersIn, probedPorts } from "../core/route-ports.ts";
import type { ReplicaUnit } from "../core/unit.ts";
import { checkPort } from "./checks.ts";
import { mainPidOf } from "./like-unit.ts";
import type { ReplicaHost } from "./replica-host.ts";
import { containerPidOf } from "./run-files.ts";

const timeoutMs = 1000;
/** A new replica gets no requests until its ports are reported open, so the first probes follow each other closely. */
const fast = { rounds: 100, intervalMs: 50, listenerRounds: 20 } as const;
const intervalMs = 500;

/** The probes of one process for one list of ports. */
interface Run {
  readonly key: string;
  readonly open: Set<number>;
  listeners: readonly string[];
  rounds: number;
  timer?: Timer;
}

export class RouteProbe {
  readonly #unit: ReplicaUnit;
  readonly #host: ReplicaHost;
  readonly #changed: () => void;
  /** The service's state record, from which `#ports` was computed. */
  #record: string | undefined;
  #ports: readonly number[] = [];
  #run: Run | null = null;
  state: Pick<SystemdState, "openPorts" | "refusedPorts" | "listensOn"> = {};

  constructor(unit: ReplicaUnit, host: ReplicaHost, changed: () => void) {
    this.#unit = unit;
    this.#host = host;
    this.#changed = changed;
  }

  /** Call it when the replica or the registry has changed. `address` is undefined on the host's network. */
  update(isRunning: boolean, address: string | undefined): void {
    const { registry } = this.#host.cluster;
    const { service, mode } = this.#unit.settings;
    const record = registry.records.get(`state/${service}`)?.value;
    if (record !== this.#record && mode === "service")
      this.#ports = probedPorts(registry, service, replicaNeedsOf(this.#unit.options)?.version ?? 0);
    this.#record = record;
    const key = isRunning && this.#ports.length > 0 ? `${address} ${this.#ports}` : undefined;
    if (key === this.#run?.key) return;
    this.close();
    if (key) {
      this.#run = { key, open: new Set(), listeners: [], rounds: 0 };
      void this.#probe(address);
    }
    this.#changed();
  }

  close(): void {
    this.#run?.timer?.cancel();
    this.#run = null;
    this.state = {};
  }

  async #probe(address: string | undefined): Promise<void> {
    const run = this.#run!;
    const addresses = address ? [address] : hostAddresses();
    const refused: number[] = [];
    for (const port of this.#ports.filter((each) => !run.open.has(each))) {
      const failures = await Promise.all(addresses.map((each) => checkPort(each, port, null, timeoutMs)));
      if (failures.includes(null)) run.open.add(port);
      else if (failures.some((failure) => !failure?.isTimeout)) refused.push(port);
    }
    const isSlow = ++run.rounds > fast.rounds;
    // Reading them may start a process, so most fast rounds reuse the last result.
    if (refused.length === 0) run.listeners = [];
    else if (isSlow || run.rounds % fast.listenerRounds === 0) run.listeners = await this.#listeners(refused);
    if (run !== this.#run) return;
    this.state = {
      ...(run.open.size > 0 && { openPorts: [...run.open].join(", ") }),
      ...(refused.length > 0 && { refusedPorts: refused.join(", ") }),
      ...(run.listeners.length > 0 && { listensOn: run.listeners.join(", ") }),
    };
    const { clock } = this.#host;
    const nextAt = Instant(clock.now() + (isSlow ? intervalMs : fast.intervalMs));
    if (run.open.size < this.#ports.length) run.timer = clock.at(nextAt, () => void this.#probe(address));
    this.#changed();
  }

  /** Empty if they are unknown. */
  async #listeners(refused: readonly number[]): Promise<string[]> {
    const { container, network } = this.#unit.settings;
    // The host's table also has the sockets of other programs.
    if (network === "host") return listenersIn(await socketTable("self"), refused);
    if (container) return listenersIn(await socketTable(containerPidOf(this.#unit)));
    const pid = await mainPidOf(this.#unit, this.#host.commands).catch(() => 0);
    return listenersIn(await socketTable(pid));
  }
}

async function socketTable(pid: number | "self" | null | undefined): Promise<string> {
  const read = (file: string): Promise<string> =>
    readFile(`/proc/${pid}/net/${file}`, "latin1").catch(() => "");
  return `${await read("tcp")}${await read("tcp6")}`;
}

/** The proxy does not connect to a loopback address. */
function hostAddresses(): string[] {
  return Object.values(networkInterfaces()).flatMap((entries = []) =>
    entries.flatMap(({ address, internal, scopeid }) => (internal || scopeid ? [] : address)),
  );
}
