/** Disks and overlay links that fail and recover between the plan's other faults. In the end, no host may be stored as faulty or gone. */
import { Checker } from "../../../src/apps/monitoring/health/shell/checker.ts";
import { HealthLeader, handOver } from "../../../src/apps/monitoring/health/shell/leader.ts";
import { hostStatesIn } from "../../../src/units/core/host-record.ts";
import { modelOverlay } from "../../support/model-links.ts";
import { seededRandom } from "../../support/random.ts";
import type { Host, Life } from "./host.ts";

const episodeMs = 45_000;

export class PartialFailures {
  readonly #modules;
  readonly #episodes;
  readonly #evictions = new Set<string>();

  constructor(modules) {
    const { seed, hosts, durationMs } = modules.plan;
    const random = seededRandom(seed ^ 0x6a17);
    this.#modules = modules;
    this.#episodes = Array.from({ length: Math.floor(durationMs / episodeMs) }, (_, at) => ({
      index: random.below(hosts),
      kind: random.pick(["disk", "blocked", "mtu", "loss"]),
      from: at * episodeMs,
      to: Math.min(durationMs, (at + random.between(0.2, 1.5)) * episodeMs),
    }));
  }

  get counts() {
    return { evictions: this.#evictions.size };
  }

  /** Call it before the units start. */
  lead(host: Host, { services, server, process }: Life, logger): void {
    const modules = {
      machineId: host.name,
      alarms: () => [],
      carrier: () => "",
      handOver: (ids) => handOver(server, ids),
      clock: process,
      logger,
    };
    services.addTask({
      name: "hosts",
      isNeededFor: () => true,
      open: (controller) => new HealthLeader(controller, modules),
    });
  }

  check(host: Host, { units, services, scope, process }: Life, logger): void {
    const { hosts, network } = this.#modules;
    const faultOf = (number) => {
      const peer = hosts[number - 1];
      const isCut =
        network.isCut(host.memberId, peer.memberId) || network.isCut(peer.memberId, host.memberId);
      if (isCut || !peer.hasPower) return "down";
      return [...this.#kindsOn(host), ...this.#kindsOn(peer)].find((kind) => kind !== "disk");
    };
    const overlay = modelOverlay({
      self: host.index + 1,
      count: hosts.length,
      faultOf,
      clock: process,
      random: host.random,
    });
    const states = () => hostStatesIn(units.view.registry.records);
    units.view.onChange(() => {
      for (const { id, fault } of states().hosts)
        if (fault?.isEvicted) this.#evictions.add(`${id} ${fault.since}`);
    });
    new Checker({
      overlay: () => overlay,
      checkDisks: () => (this.#kindsOn(host).includes("disk") ? { fault: "hung", path: "/data" } : undefined),
      states,
      unreachable: () => services.cluster?.table.unreachableAddresses ?? [],
      report: (checks) => units.describe({ checks }, false),
      signal: scope.signal,
      clock: process,
      logger,
    });
  }

  problem(): string | null {
    const { hosts } = hostStatesIn(this.#modules.hosts[0].life.units.view.registry.records);
    const left = hosts.filter(({ fault, gone }) => fault || gone);
    return left.length > 0 ? `hosts do not recover: ${JSON.stringify(left)}` : null;
  }

  #kindsOn(host: Host): string[] {
    const { now } = this.#modules.turns;
    return this.#episodes
      .filter(({ index, from, to }) => index === host.index && from <= now && now < to)
      .map(({ kind }) => kind);
  }
}
