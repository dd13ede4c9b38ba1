/** The real engine, controller and volume tasks with simulated hosts. Time jumps from one event to the next. */

import { startMigrations } from "../../../src/agent/upgrade/shell/migrator.ts";
import { BackupOperations } from "../../../src/apps/data/backup/shell/operations.ts";
import { openOperations, type VolumeOperations } from "../../../src/apps/data/volumes/shell/operations.ts";
import { leadProjects, type ProjectCommands } from "../../../src/apps/deploy/projects/shell/commands.ts";
import { Reboots } from "../../../src/apps/deploy/reboots/shell/reboots.ts";
import type { OperationPorts } from "../../../src/apps/deploy/services/shell/deploys.ts";
import { Operations } from "../../../src/apps/deploy/services/shell/operations.ts";
import { Controller } from "../../../src/apps/rollout/controller/shell/controller.ts";
import type { ReplicaSettings } from "../../../src/apps/spec/model/replica-unit.ts";
import { standbyOwner } from "../../../src/apps/spec/model/standby.ts";
import { highestFormat } from "../../../src/base/format.ts";
import { silent } from "../../../src/base/ports.ts";
import { sleep } from "../../../src/base/sleep.ts";
import { ServiceError } from "../../../src/cluster/records/core/service-error.ts";
import { EngineLoop } from "../../../src/units/shell/engine-loop.ts";
import type { FindHost } from "../../../src/units/shell/ports.ts";
import { FakePools } from "../../support/fake-pools.ts";
import { FakeDisks } from "../../support/fake-volume-hosts.ts";
import { serversNamed } from "../../support/servers.ts";
import { fakeValuesKey } from "../../support/values-key.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { FakeRestic } from "./backups.ts";
import { type ProcessEvent, Violation } from "./events.ts";
import { Host, ttlMs } from "./host.ts";
import { type Fault, secretName } from "./steps.ts";
import { Store } from "./store.ts";

const callMs = 20;
const tickMs = 50;
/** Longer than a replica drains. */
const quietMs = 6000;
/** The time that the cluster gets to recover from a fault. */
const recoveryMs = 20_000;
const commandMsMax = 3_600_000;
const writesMax = 3000;

export class World {
  reboots: Reboots | undefined;
  readonly clock = new VirtualClock();
  readonly hosts = [1, 2, 3, 4].map((number) => new Host(number, this));
  readonly serverNames = ["h1"];
  readonly servers = async () => {
    const down = this.hosts.filter(({ isReachable }) => !isReachable).map(({ name }) => name);
    return serversNamed(this.serverNames, { down });
  };
  readonly events: ProcessEvent[] = [];
  readonly store = new Store((delta) => {
    this.changedAt = this.clock.now();
    this.engine.registryChanged(delta);
    const { records } = this.store.registry;
    const mayCheckRoutes =
      [...delta.records].some((key) => key.startsWith("state/")) &&
      [...records].some(([key, { value }]) => key.startsWith("versions/") && value.includes('"routes"'));
    for (const host of this.hosts)
      if (
        delta.machines.has(host.id) ||
        host.isWaiting ||
        mayCheckRoutes ||
        (this.images?.statusOf && [...delta.records].some((key) => key.startsWith("endpoints/"))) ||
        (this.#addresses.size > 0 && [...delta.records].some((key) => key.startsWith("endpoints/")))
      )
        host.wake();
    for (const host of this.hosts) if (host.isReachable) host.collectImageVolumes();
    if ([...delta.records].some((key) => key.includes(standbyOwner(""))))
      for (const host of this.hosts) if (host.isReachable) host.agent.follow();
    if (--this.writesUntilElection === 0) this.#loseLeader();
  });
  readonly disks = new FakeDisks({
    registryOf: (machine) => this.host(machine).registry,
    isInUse: (machine, files) => this.host(machine).uses(files),
  });
  readonly pools = new FakePools(this.disks, {
    isInUse: (machine) => this.host(machine).writers.length > 0,
    now: () => this.clock.now(),
    grantReport: (machine, project) => this.host(machine).agent.pairs?.grantReport(project),
    registryOf: (machine) => this.host(machine).registry,
  });
  readonly restic = new FakeRestic(this);
  /** By service, the unit that its members have elected. */
  readonly primaries = new Map<string, string>();
  readonly #addresses = new Map<string, string>();
  /** Set before the first election, for sequences whose images have digests. */
  images?: {
    lookUp: OperationPorts["lookUpImage"];
    isBroken(digest: string | undefined, settings: ReplicaSettings): boolean;
    /** The status with which a replica of this image responds. Hosts then probe the routes of deploys. */
    statusOf?(digest: string | undefined): number;
  };
  engine: EngineLoop;
  controller: Controller;
  /** The machines on which no image can be pulled, and no replica starts. */
  readonly lacksImages = new Set<string>();
  services: Operations;
  projects: ProjectCommands;
  volumes: VolumeOperations;
  backups: BackupOperations;
  ttlMs = ttlMs;
  reportPeriodMs: number | undefined;
  /** Of one message between the hosts of a pair, or from one of them to the leader. */
  delayMs = () => 5;
  roundMs = 30;
  /** As in a secured cluster, whose new leader can probe a host that has not reported to it. */
  findHost: FindHost | undefined;
  /** Called when a process starts or is thawed. */
  onRun: (() => void) | undefined;
  writesUntilElection = 0;
  /** The number of requests that wait for their response. */
  requests = 0;
  processes = 0;
  secretVersion = 1;
  /** The time of the last write, or of the last event on a host. */
  changedAt = 0;
  recoveredAt = 0;
  #pending = 0;

  host(idOrName: string): Host {
    return this.hosts.find(({ id, name }) => id === idOrName || name === idOrName)!;
  }

  addressOf(unit: string): string {
    if (!this.#addresses.has(unit)) this.#addresses.set(unit, `10.1.0.${this.#addresses.size + 2}`);
    return this.#addresses.get(unit)!;
  }

  /** A primary keeps its role for as long as it runs and can be reached. */
  electPrimaries(): void {
    const members = this.hosts.flatMap((host) =>
      host.isReachable
        ? host.members.map(({ name, settings }) => ({ name, host, service: settings.service }))
        : [],
    );
    for (const { name, host, service } of members) {
      if (members.some((each) => each.name === this.primaries.get(service))) continue;
      this.primaries.set(service, name);
      host.wake();
    }
  }

  /** Schedules an event on a host. The cluster has not settled before it. */
  work(ms: number, run: () => void): void {
    this.#pending++;
    // Events that fall on the same tick cost the controller one plan.
    this.clock.agenda.at(Math.ceil((this.clock.now() + ms) / tickMs) * tickMs, () => {
      this.#pending--;
      this.changedAt = this.clock.now();
      run();
    });
  }

  /** Lets time pass until the promise settles. */
  async run<Value>(promise: Promise<Value>): Promise<Value> {
    const { agenda } = this.clock;
    const end = agenda.now + commandMsMax;
    let hasEnded = false;
    const ended = () => {
      hasEnded = true;
    };
    promise.then(ended, ended);
    for (;;) {
      // Node runs the next tick once no microtask is left.
      await new Promise((resolve) => process.nextTick(resolve));
      if (hasEnded) return promise;
      if (agenda.now > end || this.store.registry.revision > writesMax)
        throw new Violation("never ends", "the cluster does not settle");
      const next = agenda.nextAt!;
      // In place of the reports that only show that a host is alive.
      for (const [id, known] of this.controller.cluster.table.machines)
        if (known.receivedAt === agenda.now && this.host(id).isReachable) known.receivedAt = next;
      agenda.runUntil(next);
    }
  }

  async settled(): Promise<void> {
    while (this.#pending > 0 || this.clock.now() < this.changedAt + quietMs)
      await sleep(this.clock, quietMs / 2);
  }

  async inject({ type, host: name, afterMs, forMs, afterWrites = 0 }: Fault): Promise<void> {
    this.writesUntilElection = afterWrites;
    if (afterWrites > 0) return;
    const { agenda } = this.clock;
    const host = this.host(name);
    const start = agenda.now + Math.max(0, afterMs);
    const end = start + (type === "leader change" ? 0 : forMs);
    agenda.at(start, () => {
      if (type === "leader change") this.electLeader();
      if (type === "power loss") host.powerOff();
      if (type === "partition") host.cutOff(this.store.snapshot());
      if (type === "slow stops") host.stopsSlowly = true;
      this.electPrimaries();
    });
    agenda.at(end, () => {
      if (type === "power loss") host.isOn = true;
      if (type === "partition") host.stale = null;
      if (type === "slow stops") host.stopsSlowly = false;
      host.wake();
    });
    // Slow stops are no reason for a command to fail.
    if (type !== "slow stops") this.recoveredAt = Math.max(this.recoveredAt, end + recoveryMs);
    if (afterMs < 0) await sleep(this.clock, -afterMs);
  }

  /** Without the response to its request, the client could not tell the model what to expect. */
  #loseLeader(): void {
    if (this.requests > 0) this.work(1, () => this.#loseLeader());
    else queueMicrotask(() => this.electLeader());
  }

  /** From now on, every leader runs reboots. */
  openReboots(): Reboots {
    const { controller, clock } = this;
    this.reboots ??= new Reboots(controller, { clock, logger: silent, servers: this.servers });
    return this.reboots;
  }

  electLeader(): void {
    const { clock, store } = this;
    const modules = { kv: store, view: store, clock, logger: silent };
    const http = { isUnreachable: (id, ms) => sleep(clock, ms).then(() => !this.host(id).answersProbes) };
    const allowedFormat = async () => highestFormat;
    const migrate = (context) => startMigrations(context, { ...modules, allowedFormat });
    const startController = (context) => {
      this.controller = new Controller(context, { ...modules, migrate, valuesKey: fakeValuesKey });
      this.#openOperations(this.controller);
      return this.controller;
    };
    this.engine?.close();
    this.engine = new EngineLoop(
      { machineId: this.hosts[0]!.id, ttlMs: this.ttlMs },
      { ...modules, http, startController, findHost: this.findHost },
    );
    for (const host of this.hosts) host.wake();
  }

  #openOperations(controller: Controller): void {
    const { clock } = this;
    const serverNames = () => this.serverNames;
    const on = async (machine, work) => {
      await sleep(clock, callMs);
      const { isReachable, name } = this.host(machine);
      if (!isReachable || controller.isClosed)
        throw new ServiceError("services.unavailable", `${name} is not responding`);
      return work();
    };
    const pullImage = (machine) =>
      on(machine, () => {
        if (this.lacksImages.has(machine))
          throw new ServiceError("services.unavailable", "the image is missing");
      });
    const hosts = { ...this.pools.extend(this.disks.hosts(on), on), pullImage };
    const volumes = openOperations(controller, { clock, logger: silent, servers: this.servers, hosts });
    this.volumes = volumes;
    this.backups = new BackupOperations(volumes.leader, {
      clock,
      logger: silent,
      standbys: volumes.standbys,
      secrets: { readInternal: async () => Buffer.from("{}") },
      callHost: (machine, call) => on(machine, () => this.restic.onHost(machine, call)),
    });
    const ports = {
      clock,
      serverNames,
      servers: this.servers,
      agentPorts: [2379],
      secrets: { currentVersions: async () => new Map(), list: async () => [] },
      secretVersions: async () => new Map([[secretName, this.secretVersion]]),
      hasSecret: async () => true,
      removeVolume: volumes.removeFor,
      saveImageData: (machine) => on(machine, () => this.host(machine).collectImageVolumes()),
      prepareStandby: (specs, isDryRun) => volumes.standbys.beforeDeploy(specs, isDryRun),
      failoverObstacle: (project) => volumes.standbys.failoverObstacle(project),
      drillCopy: (...request) => volumes.standbys.drillCopy(...request),
      findVolumes: () => volumes.find(),
      hasOverlay: async () => true,
      lookUpImage: this.images?.lookUp,
      hasFiles: (machine, paths) =>
        on(machine, () =>
          paths.map((path) => Boolean(this.host(machine).paths.get(path)?.rows.length)),
        ).catch(() => paths.map(() => null)),
      joinedHosts: async () => this.hosts.map(({ id, name }) => ({ machineId: id, name })),
    };
    this.services = new Operations(controller, ports);
    this.projects = leadProjects(controller, ports);
    this.reboots = this.reboots && new Reboots(controller, { clock, logger: silent, servers: this.servers });
  }
}
