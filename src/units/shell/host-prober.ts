/** Tells a host that is down from one whose agent is only restarting or slow: the kernel of the second still answers. */

import { unlessAgentError } from "../../base/errors.ts";
import { Instant } from "../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../base/ports.ts";
import { hostTimings } from "../core/host-timings.ts";
import type { MachineTable } from "../core/machine-table.ts";
import type { Registry } from "../core/registry.ts";
import type { MachineDescription } from "../core/report.ts";
import { SilentHosts } from "../core/silent-hosts.ts";
import type { FindHost, PeerHttp } from "./ports.ts";

export interface HostProberModules {
  readonly registry: Registry;
  readonly table: MachineTable;
  readonly http: Pick<PeerHttp, "isUnreachable">;
  readonly findHost?: FindHost | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** Called after a machine has failed a probe. */
  readonly changed: () => void;
}

export class HostProber {
  readonly #modules: HostProberModules;
  readonly #hosts: SilentHosts;
  readonly #probing = new Set<string>();
  readonly #probingEarly = new Set<string>();
  #timer: Timer | null = null;

  constructor(modules: HostProberModules) {
    this.#modules = modules;
    this.#hosts = new SilentHosts(modules);
    modules.signal.addEventListener("abort", () => this.#timer?.cancel());
  }

  /** Call it when a machine has fallen silent or come back. It continues until none is in doubt. */
  check(): void {
    const { clock, signal } = this.#modules;
    this.#timer?.cancel();
    const machines = signal.aborted ? null : this.#hosts.toProbe(clock.now());
    if (machines === null) return;
    for (const machine of machines) if (!this.#probing.has(machine)) void this.#probe(machine);
    this.#timer = clock.at(Instant(clock.now() + hostTimings.probeRetry), () => this.check());
  }

  /**
   * For `hasFailedProbe`: probes a silent machine now, with or without replicas. `holderUrl` is given for the holder of the address,
   * which may not have reported to this leader. True if the probe failed.
   */
  async probeEarly(machine: string, holderUrl?: string): Promise<boolean> {
    const { table, http, clock } = this.#modules;
    const [known, now] = [table.machines.get(machine), clock.now()];
    const isSilent =
      holderUrl === undefined
        ? table.conditionOf(machine, now) === "suspect"
        : !known || now - known.receivedAt > hostTimings.holderOverdue;
    const url = known?.report.machine.clientUrl ?? holderUrl;
    if (!isSilent || !url || this.#probingEarly.has(machine)) return false;
    this.#probingEarly.add(machine);
    const hasFailed = await http.isUnreachable(url, hostTimings.probe);
    this.#probingEarly.delete(machine);
    if (hasFailed) table.probeFailed(machine, now);
    return hasFailed;
  }

  async #probe(machine: string): Promise<void> {
    const { table, http, clock, logger, signal, changed } = this.#modules;
    this.#probing.add(machine);
    const { name = "", clientUrl: url } = (await this.#find(machine)) ?? {};
    const isUnreachable = url && (await http.isUnreachable(url, hostTimings.probe));
    this.#probing.delete(machine);
    if (url && !isUnreachable) {
      table.answering.add(machine);
      return;
    }
    table.answering.delete(machine);
    if (this.#hosts.stopPresuming(machine, clock.now())) changed();
    if (!isUnreachable || signal.aborted || !this.#hosts.markUnreachable(machine, clock.now())) return;
    logger.warn({ machine, name, url }, "machine is unreachable");
    changed();
  }

  /** Only a host record has the address of a machine that has not reported to this leader, such as the previous leader. */
  async #find(machine: string): Promise<Pick<MachineDescription, "name" | "clientUrl"> | null | undefined> {
    const { table, findHost } = this.#modules;
    return table.machines.get(machine)?.report.machine ?? (findHost && unlessAgentError(findHost(machine)));
  }
}
