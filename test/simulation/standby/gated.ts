/** A project whose route waits for its standby, with a client that posts all the time. It checks the two rules of FAILOVER.md. */

import { leaseTimings } from "../../../src/apps/data/volumes/standby/core/lease.ts";
import { newestOf } from "../../../src/apps/data/volumes/standby/core/pool.ts";
import { hasAnsweredWrites } from "../../../src/apps/rollout/controller/core/standby/fast-failover.ts";
import { Violation } from "../edits/events.ts";
import type { Host } from "../edits/host.ts";
import { Project } from "./project.ts";

export const faultKinds = [
  "power cut",
  "partition",
  "cut from the leader",
  "cut from its peer",
  "agent crash",
  "agent restart",
  "pause",
  "stopped clock",
  "no majority",
] as const;

const postMs = 350;

export class GatedProject {
  readonly project: Project;
  /** The rows whose response has passed the gate, since the last failover that promised nothing. */
  answered: string[] = [];
  refused = 0;
  /** The longest time that a response has waited. */
  waitedMs = 0;
  isPosting = true;
  hasWebSocket = false;
  hasMajority = true;
  readonly #busy = new Set<Host>();
  #violation: Violation | null = null;
  #failoverAt = 0;
  #count = 0;

  constructor(project: Project) {
    this.project = project;
  }

  static async start(root: string, options = {}): Promise<GatedProject> {
    const images = { lookUp: undefined, isBroken: () => false, statusOf: () => 200 };
    const project = await Project.start(root, images, (world) => {
      world.ttlMs = 30_000;
      world.reportPeriodMs = 1000;
      world.findHost = async (id) => {
        const { name } = world.host(id);
        return { name, address: "", clientUrl: id, isServer: true, subnets: ["10.1.0.0/16"] };
      };
    });
    const gated = new GatedProject(project);
    const { world } = project;
    project.isWriting = false;
    world.onRun = () => gated.#guard(() => gated.#checkOnePrimary());
    const tick = () => {
      gated.#guard(() => gated.#post());
      world.clock.agenda.at(world.clock.now() + postMs, tick);
    };
    await gated.deploy(options);
    tick();
    await gated.pass(30_000);
    return gated;
  }

  deploy({ line = "", release = 1, web = "", route = "" } = {}) {
    const more = `  web: { image: "box:${release}", volumes: ["web:/data"], depends_on: [db], x-argosy: { Route: "shop.test:80 ${route}" }${web} }\n`;
    return this.project.deploy({
      line: `Standby: 1G${line}`,
      release,
      services: ["db"],
      volumes: ["web"],
      more,
    });
  }

  async pass(ms: number): Promise<void> {
    await this.project.pass(ms);
    if (this.#violation) throw this.#violation;
  }

  /** The hosts on which the project runs and is not frozen. */
  get running(): Host[] {
    return this.project.world.hosts.filter(({ writers }) => writers.some(({ isLeased }) => isLeased));
  }

  get isCalm(): boolean {
    return this.#busy.size === 0 && this.hasMajority;
  }

  /** Does nothing to a host that has a fault already. */
  async fault(kind: (typeof faultKinds)[number], host: Host, forMs: number): Promise<void> {
    const { project } = this;
    const { world } = project;
    if (kind === "no majority") return this.loseMajority(forMs);
    if (this.#busy.has(host)) return;
    this.#busy.add(host);
    project.note(`${kind} on ${host.name} for ${forMs} ms`);
    if (kind === "agent restart") await world.run(host.agent.pairs?.beforeStop() ?? Promise.resolve());
    if (kind === "power cut") host.powerOff();
    else if (kind === "cut from its peer") host.isLinked = false;
    else host.cutOff(world.store.snapshot());
    if (kind === "partition") host.isLinked = false;
    if (kind.startsWith("agent")) host.agent.crash();
    if (kind === "pause" || kind === "stopped clock") host.agent.pause(kind === "stopped clock");
    host.isPartlyCutOff = true;
    world.clock.agenda.at(world.clock.now() + forMs, () => {
      project.note(`${host.name} is back`);
      this.#busy.delete(host);
      host.isOn = true;
      host.isLinked = true;
      if (this.hasMajority) host.stale = null;
      else host.cutOff(world.store.snapshot());
      host.agent.resume();
      host.agent.start();
      host.wake();
    });
  }

  /** Also an election, if it is short. With a witness, it is what a fault of the leader's host begins with. */
  loseMajority(forMs: number): void {
    const { world } = this.project;
    if (!this.hasMajority) return;
    this.project.note(`no leader for ${forMs} ms`);
    this.hasMajority = false;
    world.engine.close();
    const cut = world.hosts.filter((host) => !this.#busy.has(host) || host.stale === null);
    for (const host of cut) {
      host.cutOff(world.store.snapshot());
      host.isPartlyCutOff = true;
    }
    world.clock.agenda.at(world.clock.now() + forMs, () => {
      this.hasMajority = true;
      for (const host of world.hosts) if (!this.#busy.has(host)) host.stale = null;
      world.electLeader();
    });
  }

  #guard(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.#violation ??= error;
    }
  }

  #checkOnePrimary(): void {
    const now = this.project.world.clock.now();
    const excuseMs = (this.project.world.ttlMs * 2) / 3 + leaseTimings.margin;
    const running = this.running.filter(({ agent }) => now - agent.resumedAt > excuseMs);
    if (running.length > 1)
      throw new Violation("two primaries", `${running.map(({ name }) => name)} run at ${now} ms`);
  }

  #checkAnswered(): void {
    const { world, record } = this.project;
    const { failover } = record;
    const assertHas = (rows: readonly string[], where: string) => {
      const present = new Set(rows);
      const lost = this.answered.find((row) => !present.has(row));
      if (lost) throw new Violation("answered write", `${where} lacks ${lost}`);
    };
    if (failover && failover.time !== this.#failoverAt) {
      this.#failoverAt = failover.time;
      if (!failover.hasAnsweredWrites) this.answered = [];
    }
    const active = world.host(record.primary).writers.find(({ settings }) => settings.service === "db.shop");
    if (active) assertHas(active.directories[0].rows, "the primary");
    if (!hasAnsweredWrites(record)) return;
    const { snapshots } = world.pools.pools.get(`${record.standby} shop`);
    const newest = snapshots.get(newestOf({ snapshots: [...snapshots.keys()] }).name);
    assertHas(newest.find(({ name }) => name === "db").rows, "the standby");
  }

  /** Through the proxy of each host that runs the database, whose knowledge may be outdated. */
  #post(): void {
    const { world, record } = this.project;
    if (!record) return;
    this.#checkOnePrimary();
    this.#checkAnswered();
    for (const host of this.isPosting ? this.running : []) {
      const db = host.writers.find(({ settings }) => settings.service === "db.shop");
      const { subvolume } = host.agent.pairs?.saved.primaries.shop ?? {};
      if (!db) continue;
      const [row, since, failoverAt] = [
        `row ${++this.#count} on ${host.name}`,
        world.clock.now(),
        this.#failoverAt,
      ];
      db.directories[0].rows.push(row);
      // Without the gate, a response passes at once.
      if (!this.project.catalog.isSynchronous("shop")) {
        // After a stopped clock, a replaced primary runs for the rest of its grant, and only the gate would keep it from answering.
        if (host.id === record.primary) this.answered.push(row);
        continue;
      }
      host.agent.pairs?.confirmWrites({ project: "shop", subvolume, isBypass: this.hasWebSocket }).then(
        () => {
          const { failover, primary } = this.project.record;
          const isGivenUp =
            !failover?.hasAnsweredWrites && (failoverAt !== (failover?.time ?? 0) || primary !== host.id);
          this.waitedMs = Math.max(this.waitedMs, world.clock.now() - since);
          if (!isGivenUp) this.answered.push(row);
        },
        () => this.refused++,
      );
    }
  }
}
