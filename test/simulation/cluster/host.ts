/**
 * One simulated host: what outlives its processes (disks, units, the subnet file, clocks), and the process that runs on it now:
 * the real server over simulated parts, with the units module and the network module.
 */

import { parseConfig } from "../../../src/agent/config/config.ts";
import { startMigrations } from "../../../src/agent/upgrade/shell/migrator.ts";
import { leadVolumes } from "../../../src/apps/data/volumes/shell/access.ts";
import { openOperations, type VolumeOperations } from "../../../src/apps/data/volumes/shell/operations.ts";
import { projectTask } from "../../../src/apps/deploy/projects/shell/commands.ts";
import { LeaderAccess } from "../../../src/apps/deploy/services/shell/leader-access.ts";
import type { LeaderCommands } from "../../../src/apps/rollout/controller/shell/leader-commands.ts";
import { highestFormat } from "../../../src/base/format.ts";
import { Instant, MemberId } from "../../../src/base/ids.ts";
import { type Logger, silent } from "../../../src/base/ports.ts";
import { Scope } from "../../../src/base/scope.ts";
import { sleep } from "../../../src/base/sleep.ts";
import { ServiceError } from "../../../src/cluster/records/core/service-error.ts";
import { MetricRegistry } from "../../../src/host/metrics/metric-registry.ts";
import type { NetworkModule } from "../../../src/network/shell/module.ts";
import { startNetwork } from "../../../src/network/shell/network.ts";
import { DirectGrpcServer } from "../../../src/store/api/transport/direct-grpc-server.ts";
import { v3Methods } from "../../../src/store/api/v3/methods.ts";
import { prepareAuth } from "../../../src/store/server/auth/open.ts";
import { composeServer } from "../../../src/store/server/compose-server.ts";
import { type DiskPort, DiskSpace } from "../../../src/store/server/disk/disk-space.ts";
import { type ClusterIdentity, clusterIdentity } from "../../../src/store/server/identity.ts";
import { serverMeters } from "../../../src/store/server/maintenance/server-meters.ts";
import { confirmedViewPath, parseClusterView } from "../../../src/store/server/membership/cluster-view.ts";
import { joinCluster } from "../../../src/store/server/membership/join.ts";
import type { Server, ServerOptions } from "../../../src/store/server/server-types.ts";
import type { KvClient } from "../../../src/store/state/kv.ts";
import { SnapshotFiles } from "../../../src/store/storage/snapshot/snapshot-files.ts";
import { Wal } from "../../../src/store/storage/wal/wal.ts";
import { readReport } from "../../../src/units/core/report.ts";
import type { HostIdentity } from "../../../src/units/core/report-validation.ts";
import type { EngineContext } from "../../../src/units/shell/engine-companion.ts";
import { MemberLeaderLocator } from "../../../src/units/shell/leader-locator.ts";
import type { PeerHttp } from "../../../src/units/shell/ports.ts";
import type { UnitsModule } from "../../../src/units/shell/units.ts";
import { askEngine } from "../../support/ask-engine.ts";
import { FakeUnitHost } from "../../support/fake-unit-host.ts";
import { receive } from "../../support/leader-commands.ts";
import { type SeededRandom, seededRandom } from "../../support/random.ts";
import { SimDisk } from "../../support/sim-files.ts";
import { snapshotDiskOn } from "../../support/snapshot-disk.ts";
import { startUnits } from "../../support/start-units.ts";
import { SimBalancer } from "./balancer.ts";
import { clientKv } from "./client-kv.ts";
import type { Deployer } from "./deployer.ts";
import { FakeKernel } from "./kernel.ts";
import type { SimNetwork } from "./network.ts";
import type { PartialFailures } from "./partial-failures.ts";
import type { Plan } from "./plan.ts";
import { ReplicaHost } from "./replica-host.ts";
import { StateDisk, type StateDiskModules } from "./state-disk.ts";
import { type ClockOffsets, SimProcess, type Turns } from "./turns.ts";
import { processDriver } from "./unit-driver.ts";

export interface HostModules {
  readonly plan: Plan;
  readonly turns: Turns;
  readonly network: SimNetwork;
  readonly hosts: readonly Host[];
  readonly chains: Pick<StateDiskModules, "chainAt" | "stands">;
  /** The process cannot go on. */
  readonly fatal: (host: Host, error: unknown) => void;
  /** The process could not start. */
  readonly refused: (host: Host, error: unknown) => void;
  readonly removed: (host: Host) => void;
  readonly logger: (host: Host) => Logger;
  readonly deployer: Deployer | null;
  readonly partial: PartialFailures | null;
}

/** What runs on a host while its process lives. */
export interface Life {
  readonly process: SimProcess;
  readonly scope: Scope;
  server: Server | null;
  units: UnitsModule | null;
  services?: LeaderAccess;
  volumes?: LeaderCommands<VolumeOperations>;
  network: NetworkModule | null;
  kv: KvClient | null;
  grpc?: DirectGrpcServer;
  readonly watchers: Set<() => void>;
}

/** Room for everything, unless a fault fills it. */
const diskBytes = 512 << 20;

export const peerUrl = (index: number): string => `http://10.0.0.${index + 1}:2380`;
const clientUrl = (index: number): string => `http://10.0.0.${index + 1}:2379`;
export const hostName = (index: number): string => `m${index + 1}`;
const token = "simulation";

export class Host {
  readonly index: number;
  readonly name: string;
  readonly disk: SimDisk;
  readonly state: StateDisk;
  readonly #pauses: SeededRandom;
  readonly offsets: ClockOffsets;
  readonly random: SeededRandom;
  readonly #modules: HostModules;
  unitHost: FakeUnitHost;
  readonly replicas: ReplicaHost;
  readonly balancer: SimBalancer;
  kernel: FakeKernel;
  subnetEnv: string | null = null;
  /** What the file says: the subnets that this host holds, one of each family. */
  subnets: readonly string[] = [];
  /** What member.json says; null: this host holds no member. */
  identity: ClusterIdentity | null = null;
  /** --initial-cluster of one that joins. */
  joining: readonly { name: string; peerUrls: string[] }[] | null = null;
  /** A fault that may make its log refuse to work is, or was, under way. */
  diskSuspect = false;
  /** Its log was damaged on purpose; it may refuse to start. */
  flipped = false;
  /** Its member was removed from the cluster; what is on its disk is of no use. */
  removed = false;
  life: Life | null = null;
  boots = 0;
  /** Its kernel answers probes, with or without an agent. */
  hasPower = true;
  /** Reports from these hosts do not reach its agent, as if that were overloaded. */
  ignored: readonly Host[] = [];
  #reserveBytes = 0;
  #low = false;

  constructor(index: number, modules: HostModules) {
    const { plan, turns } = modules;
    this.index = index;
    this.name = hostName(index);
    this.#modules = modules;
    this.random = seededRandom(Math.imul(plan.seed, 0x9e3779b1) ^ (index + 101));
    this.#pauses = seededRandom(Math.imul(plan.seed, 0x9e3779b1) ^ (index + 501));
    this.offsets = {
      monotonicMs: Math.floor(this.random.between(0, 1e7)),
      wallMs: 1.8e12 + this.random.below(10_000),
    };
    const clock = new SimProcess(`${this.name} disk`, turns, { monotonicMs: 0, wallMs: 0 });
    const disk = seededRandom(this.random.uint32());
    this.disk = new SimDisk({ capacityBytes: diskBytes }, { random: disk, clock });
    this.state = new StateDisk({ random: disk, ...modules.chains });
    this.unitHost = this.#newUnitHost();
    this.balancer = new SimBalancer(turns);
    this.replicas = new ReplicaHost(turns, () => this.unitHost);
    this.kernel = new FakeKernel(index);
  }

  get alive(): boolean {
    return this.life !== null;
  }

  get server(): Server | null {
    return this.life?.server ?? null;
  }

  get memberId(): MemberId | null {
    return this.identity?.memberId ?? null;
  }

  /** Starts the process, if there is a member to start. */
  up(): void {
    if (!this.removed && (this.identity !== null || this.joining !== null)) this.boot();
  }

  /** Starts the process. */
  boot(): void {
    if (this.life) return;
    const { turns, refused } = this.#modules;
    this.boots++;
    this.hasPower = true;
    const process = new SimProcess(`${this.name}#${this.boots}`, turns, this.offsets);
    const life: Life = {
      process,
      scope: new Scope(),
      server: null,
      units: null,
      network: null,
      kv: null,
      watchers: new Set(),
    };
    this.life = life;
    turns.after(0, process, () => {
      this.#open(life).catch((error: unknown) => {
        if (this.life === life) refused(this, error);
      });
    });
  }

  /** Serves no clients any more, as an agent that stops: its fronts close first. */
  hangUp(): void {
    const { life } = this;
    if (!life) return;
    life.kv = null;
    for (const act of [...life.watchers]) act();
    life.watchers.clear();
  }

  /** The process is gone; `power`: and with it what was not synced, and the units. */
  kill(how: "kill" | "power"): void {
    const { life } = this;
    if (!life) return;
    this.life = null;
    life.process.kill();
    if (how === "kill") this.disk.kill();
    else this.disk.cut();
    this.state.crash();
    if (this.memberId !== null) this.#modules.network.detach(this.memberId, life.process, how === "kill");
    for (const act of [...life.watchers]) act();
    if (how === "power") {
      this.hasPower = false;
      this.replicas.observe();
      this.balancer.powerOff();
      this.unitHost = this.#newUnitHost();
      this.kernel = new FakeKernel(this.index);
      this.subnetEnv = null;
      this.subnets = [];
    }
  }

  /** Another machine under the same name and address. */
  wipe(): void {
    this.disk.cut();
    for (const path of this.disk.names.paths()) this.disk.names.change([[path, undefined]]);
    for (const directory of ["/wal", "/snap"]) this.disk.names.sync(directory);
    this.disk.otherBytes -= this.#reserveBytes;
    this.#reserveBytes = 0;
    this.#low = false;
    this.disk.names.sync("/snap");
    this.state.wipe();
    this.unitHost = this.#newUnitHost();
    this.kernel = new FakeKernel(this.index);
    this.subnetEnv = null;
    this.subnets = [];
    this.identity = null;
    this.joining = null;
    this.flipped = false;
    this.removed = false;
  }

  /** The reserve file and the note beside it are no files here, but they take room and stay. */
  #room(): DiskPort {
    const { disk } = this;
    return {
      space: async () => ({ freeBytes: disk.freeBytes(), totalBytes: disk.capacityBytes }),
      hasReserve: async () => this.#reserveBytes > 0,
      makeReserve: async (bytes) => {
        this.#reserveBytes = bytes;
        disk.otherBytes += bytes;
      },
      dropReserve: async () => {
        disk.otherBytes -= this.#reserveBytes;
        this.#reserveBytes = 0;
      },
      wasLow: async () => this.#low,
      setLow: async (low) => {
        this.#low = low;
      },
    };
  }

  #newUnitHost(): FakeUnitHost {
    const { turns } = this.#modules;
    const clock = new SimProcess(`${this.name} units`, turns, this.offsets);
    return new FakeUnitHost({ stepMs: () => this.random.below(60) }, { clock });
  }

  async #open(life: Life): Promise<void> {
    const { plan, turns, network, fatal, removed } = this.#modules;
    const { process, scope } = life;
    const logger = this.#modules.logger(this);
    const options = this.#options();
    const identity = this.identity ?? (await this.#identify(process, options));
    // A process that was killed stops at its next wait; one that is not has its say.
    if (this.life !== life) return;
    this.identity = identity;
    const files = this.disk.start(process);
    const room = await DiskSpace.open({ clock: process, port: this.#room(), logger });
    scope.defer(() => room.close());
    const snapshots = await SnapshotFiles.open(
      { directory: "/snap", clusterId: identity.clusterId, self: identity.memberId },
      { disk: snapshotDiskOn(files, () => this.disk.freeBytes()), clock: process, logger },
    );
    const { wal, recovered } = await Wal.open(
      {
        directory: "/wal",
        metadata: identity,
        existing: this.state.exists,
        segmentBytes: plan.segmentBytes,
      },
      { logger, files, room, loop: this.disk.loop(process) },
    );
    scope.defer(() => wal.close());
    const { database, databases } = this.state.open(process);
    const registry = new MetricRegistry();
    const modules = {
      scope,
      clock: process,
      random: { uint32: () => this.random.uint32() },
      logger,
      fatal: (error: unknown) => fatal(this, error),
      removed: () => removed(this),
      meters: serverMeters(registry),
    };
    const authBase = await prepareAuth(options.auth, modules);
    const server = await composeServer(
      options,
      {
        log: wal,
        recovered,
        database,
        databases,
        snapshots,
        disk: room,
        // Others look at the state, and the process may die, between any two keys of a wide entry.
        steps: { keysPerStep: 1, watchResponseMs: 2, pauses: () => this.#pauses.chance(0.5) },
        paths: { data: "/", state: "/db" },
        peers: network.open(identity.memberId, process),
      },
      { ...modules, identity, authBase },
    );
    life.server = server;
    if (plan.goClients) {
      const methods = v3Methods({ kv: server.kv, admin: server.admin, gate: server.gate });
      life.grpc = new DirectGrpcServer({ methods }, { clock: process, logger });
    }
    life.kv = clientKv(server.kv, {
      turns,
      random: this.random,
      process,
      whenDead: (act) => {
        life.watchers.add(act);
        return () => life.watchers.delete(act);
      },
    });
    if (plan.units > 0 || plan.services) await this.#startUnits(life, server, logger);
    if (plan.network) this.#startNetwork(life, server, logger);
  }

  #options(): ServerOptions {
    const { plan } = this.#modules;
    const cluster =
      this.joining ??
      Array.from({ length: plan.members }, (_, index) => ({
        name: hostName(index),
        peerUrls: [peerUrl(index)],
      }));
    const { store } = parseConfig({
      name: this.name,
      "data-dir": "/",
      "initial-cluster": cluster
        .flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`))
        .join(","),
      "initial-cluster-token": token,
      "initial-cluster-state": this.joining ? "existing" : "new",
      "heartbeat-interval": `${plan.heartbeatMs}`,
      "election-timeout": `${plan.electionMs}`,
      "snapshot-count": `${plan.snapshotCount}`,
      "max-learners": "3",
    });
    if (store.type !== "member") throw new Error("a server");
    return {
      ...store.server,
      name: this.name,
      trace: false,
      advertiseClientUrls: [clientUrl(this.index)],
      catchUpEntries: plan.catchUpEntries,
    };
  }

  /** As store/server/membership/identify.ts does without a data directory. */
  async #identify(process: SimProcess, options: ServerOptions): Promise<ClusterIdentity> {
    if (!this.joining) return clusterIdentity(this.name, options.initialCluster, token);
    const { network } = this.#modules;
    const stranger = { id: MemberId(BigInt(1000 + this.index)), process };
    return joinCluster(this.name, this.joining, {
      ask: async (url) => {
        const to = this.#byUrl(url)?.memberId;
        if (to === null || to === undefined) throw new Error("nobody answers");
        const answer = await network.ask(stranger, to, async (end) => end.http(confirmedViewPath), 3000);
        return parseClusterView(JSON.stringify(answer));
      },
      pause: (ms) => new Promise((resolve) => void process.at(Instant(process.now() + ms), resolve)),
    });
  }

  #byUrl(url: string): Host | undefined {
    return this.#modules.hosts.find(
      ({ index }) => url.startsWith(peerUrl(index)) || url.startsWith(clientUrl(index)),
    );
  }

  async #startUnits(life: Life, server: Server, logger: Logger): Promise<void> {
    const { plan, turns, deployer } = this.#modules;
    const { process } = life;
    const connect = () => {
      const driver = processDriver(this.unitHost.connect(), process, turns);
      if (!deployer) return driver;
      const { volumes, images } = deployer;
      return this.replicas.wrap(
        driver,
        process,
        {
          admit: (unit) => volumes.admit(this, unit),
          write: () => volumes.write(this),
        },
        (unit, text) => images.start(unit, text, life.units?.view.registry),
      );
    };
    const shared = {
      leader: new MemberLeaderLocator(server),
      clock: process,
      logger,
      http: this.#http(server, process),
    };
    let engine: EngineContext;
    if (deployer)
      life.services = new LeaderAccess({
        ...shared,
        kv: deployer.observed(server.kv, () => engine, process),
        migrate: (context) =>
          startMigrations(context, {
            kv: server.kv,
            allowedFormat: async () => highestFormat,
            clock: process,
            logger,
          }),
        format: () => life.units?.view.registry.format ?? 0,
        agentPorts: [],
        serverNames: () => [],
        servers: () => server.survey.servers(),
        secretVersions: async () => new Map(),
        hasOverlay: async () => true,
        hasFiles: async () => [],
        joinedHosts: async () => [],
        lookUpImage: deployer.images.lookUp,
      });
    life.services?.addTask(projectTask(life.services.modules));
    if (deployer) this.#startVolumes(life, server);
    this.#modules.partial?.lead(this, life, logger);
    const startController = (context: EngineContext) => {
      engine = context;
      return life.services!.startController(context);
    };
    life.units = await startUnits(
      {
        machineId: this.name,
        incarnation: deployer ? this.name : `${this.name} ${this.random.uint32()}`,
        name: this.name,
        primaryIp: "",
        knownFormat: highestFormat,
        ...(plan.partial && { memberId: server.identity.memberId.toString(16) }),
        ...(deployer && { balancer: { revision: 0, busyPorts: [] } }),
        metadata: {},
        ...(deployer && {
          offer: {
            cpuMillis: 1000,
            memoryBytes: 2 ** 30,
            features: ["overlay", "systemd", "podman", "volumes"],
          },
        }),
        // Shorter than many partitions and stand-stills: machines are given up, and fences fire.
        agentTtlMs: plan.failover ? 30_000 : Math.max(10_000, plan.electionMs * 3),
      },
      {
        ...shared,
        kv: server.kv,
        driver: connect(),
        reopenDriver: async () => connect(),
        ...(deployer && { startController, findHost: async (id: string) => this.#identityOf(id) }),
      },
    );
    life.scope.defer(() => life.units?.close());
    this.#modules.partial?.check(this, life, logger);
    deployer?.images.follow(life);
    deployer?.certificates?.follow(life, server.kv);
    if (deployer) this.balancer.follow(life.units, process, this.random);
  }

  #startVolumes(life: Life, server: Server): void {
    const { process } = life;
    const { modules } = life.services!;
    const { deployer, network, hosts: all } = this.#modules;
    const hosts = deployer!.volumes.disks.hosts(async (machine, work) => {
      const to = all.find(({ name }) => name === machine)!;
      let outcome = () => undefined;
      const ask = async (): Promise<string> => {
        if (!to.life?.units?.view.registry.revision) throw new Error("not up yet");
        const result = work();
        outcome = () => result;
        return "";
      };
      await sleep(process, this.random.between(10, 600));
      const from = { id: server.identity.memberId, process };
      await (to === this ? ask() : network.ask(from, to.memberId!, ask, 3000)).catch((error) => {
        throw new ServiceError("services.unavailable", `${machine}: ${error.message}`);
      });
      return outcome();
    });
    life.volumes = leadVolumes(life.services!, (controller) =>
      openOperations(controller, { ...modules, hosts, servers: () => server.survey.servers() }),
    );
  }

  /** Services run as in a secured cluster, where names and addresses come from the host records. */
  #identityOf(machineId: string): HostIdentity {
    const { name, index } = this.#modules.hosts.find((host) => host.name === machineId)!;
    return {
      name,
      address: `10.0.0.${index + 1}`,
      clientUrl: clientUrl(index),
      isServer: true,
      subnets: ["10.5.0.0/16"],
    };
  }

  #http(server: Server, process: SimProcess): PeerHttp {
    return {
      isUnreachable: async (url, timeoutMs) => {
        const { plan, network } = this.#modules;
        const [self, to] = [server.identity.memberId, this.#byUrl(url)!];
        const answers = () =>
          to.hasPower && !network.isCut(self, to.memberId!) && !network.isCut(to.memberId!, self);
        if (!(plan.failover || plan.partial) || answers()) return false;
        await sleep(process, 1000);
        if (answers()) return false;
        await sleep(process, timeoutMs - 1000);
        return true;
      },
      request: async (url, { body, timeoutMs }) => {
        const to = this.#byUrl(url);
        const from = { id: server.identity.memberId, process };
        if (!to?.memberId) throw new Error("nobody answers");
        const text = body === undefined ? null : JSON.stringify(body);
        const ask = async (): Promise<string> => {
          const { units, services, volumes } = to.life ?? {};
          if (!units) throw new Error("not up yet");
          if (text === null) return JSON.stringify(await askEngine(units, url));
          if (url.endsWith("/volumes")) return JSON.stringify(await receive(volumes, url, JSON.parse(text)));
          if (url.endsWith("/services"))
            return JSON.stringify(await receive(services, url, JSON.parse(text)));
          if (to.ignored.includes(this)) throw new Error("overloaded");
          return JSON.stringify(await units.report(readReport(JSON.parse(text) as unknown)!));
        };
        return JSON.parse(await this.#modules.network.ask(from, to.memberId, ask, timeoutMs)) as unknown;
      },
    };
  }

  #startNetwork(life: Life, server: Server, logger: Logger): void {
    const network = startNetwork(
      { machineId: this.name },
      {
        kv: server.kv,
        kernel: this.kernel,
        clock: life.process,
        random: { uint32: () => this.random.uint32() },
        logger,
        subnetFile: {
          read: () => this.subnetEnv,
          onChange: () => ({ close() {} }),
          write: (content) => {
            this.subnetEnv = content;
            this.subnets = [...content.matchAll(/^FLANNEL_(?:IPV6_)?SUBNET=(.*)$/gm)].map(
              ([, text]) => text!,
            );
          },
        },
      },
    );
    life.network = network;
    life.scope.defer(() => network.close());
  }
}

export const quiet: Logger = silent;
