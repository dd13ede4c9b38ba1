/** A host that runs the units assigned to it behind the real volume gate. Its processes write the model's tokens. */

import { gateVerdict, standbyIn } from "../../../src/apps/replicas/driver/core/volume-gate.ts";
import type { Version } from "../../../src/apps/rollout/controller/core/records.ts";
import { recordKeys } from "../../../src/apps/rollout/controller/core/records.ts";
import { openedVersion } from "../../../src/apps/rollout/controller/core/sealed-values.ts";
import { projectOf } from "../../../src/apps/spec/model/names.ts";
import { privateValuesOf, withPrivateValues } from "../../../src/apps/spec/model/private-values.ts";
import { type ReplicaSettings, settingsOf } from "../../../src/apps/spec/model/replica-unit.ts";
import { nameOfMount } from "../../../src/apps/spec/model/volumes.ts";
import { highestFormat } from "../../../src/base/format.ts";
import type { Registry, Unit } from "../../../src/units/core/registry.ts";
import { drainingKey } from "../../../src/units/core/report.ts";
import type { UnitOption } from "../../../src/units/core/unit-file.ts";
import type { Files } from "../../support/fake-volume-hosts.ts";
import { openPorts, reachingIngress } from "../../support/route-checks.ts";
import { probeResultsOf } from "../../support/route-probes.ts";
import { fakeValuesKey } from "../../support/values-key.ts";
import { ImageVolumes, isImageVolume, seedPrefix } from "./image-volumes.ts";
import { PairAgent } from "./pair-agent.ts";
import { imageVolumePath, isPath } from "./steps.ts";
import { clusterView, features, slotOf } from "./wiring.ts";
import type { World } from "./world.ts";

interface Replica {
  readonly name: string;
  readonly options: readonly UnitOption[];
  readonly settings: ReplicaSettings;
  unit: Unit;
  phase: "loaded" | "waiting" | "running" | "stopping" | "ended";
  state: object;
  process: { readonly id: string; readonly directories: readonly Files[] } | null;
}

export const ttlMs = 12_000;
const watchMs = 10;
const stableMs = 200;
const stopMs = { usual: 100, slow: 9000 } as const;

const isLeased = ({ unit }: Replica) => unit.requirements.replica?.leased === true;

export class Host {
  readonly id: string;
  readonly name: string;
  readonly paths = new Map<string, Files>();
  readonly imageVolumes = new ImageVolumes(
    () => clusterView(this.id, this.registry),
    (unit) => this.#replicas.has(unit),
  );
  isOn = true;
  /** Counts only the reboots that an operation has ordered. */
  reboots = 0;
  stopsSlowly = false;
  /** The registry as it was when the host was cut off. */
  stale: Registry | null = null;
  /** False while its link to the other host of a pair is cut. */
  isLinked = true;
  /** Only its way to the leader is cut, or only its agent is down. */
  isPartlyCutOff = false;
  readonly agent: PairAgent;
  readonly #world: World;
  readonly #replicas = new Map<string, Replica>();
  /** A job's unit never runs twice. Its result is on disk. */
  readonly #jobResults = new Map<string, object>();
  #isAwake = false;
  /** After a boot, an agent has no registry until it reaches the store. */
  #hasRegistry = true;

  constructor(number: number, world: World) {
    this.id = `${number}`.repeat(32);
    this.name = `h${number}`;
    this.#world = world;
    this.agent = new PairAgent(this, world);
  }

  get fenceMs(): number {
    return (this.#world.ttlMs * 2) / 3;
  }

  get reachesPeers(): boolean {
    return this.isOn && this.isLinked && !this.agent.isPaused && (this.stale === null || this.isPartlyCutOff);
  }

  /** Whether the leader's probe gets an answer. */
  get answersProbes(): boolean {
    return this.isReachable || (this.isOn && !this.agent.isRunning);
  }

  hasLeasedReplicas(project: string): boolean {
    return this.#replicas
      .values()
      .some((each) => isLeased(each) && projectOf(each.settings.service) === project);
  }

  #isFrozen(replica: Replica): boolean {
    return isLeased(replica) && this.agent.isFrozen(projectOf(replica.settings.service));
  }

  get isReachable(): boolean {
    return this.isOn && this.stale === null;
  }

  get registry(): Registry {
    return this.stale ?? this.#world.store.registry;
  }

  get isWaiting(): boolean {
    return this.#replicas.values().some(({ phase }) => phase === "waiting");
  }

  /** The running replicas with Primary=. */
  get members(): Replica[] {
    return [...this.#replicas.values()].filter(
      ({ settings, phase }) => settings.primary && phase === "running",
    );
  }

  uses(files: Files | undefined): boolean {
    return this.#replicas.values().some(({ process }) => process?.directories.includes(files!));
  }

  collectImageVolumes(): void {
    const { clock, disks } = this.#world;
    this.imageVolumes.collect(Math.floor(clock.wallMs() / 1000), (volume, files) => {
      disks.disk(this.id, volume).active = files;
    });
  }

  /** The service, and the directory of each of its mounts, for every process that is not frozen. */
  get writers(): { settings: ReplicaSettings; isLeased: boolean; directories: readonly Files[] }[] {
    return [...this.#replicas.values()].flatMap((replica) =>
      replica.process && !this.#isFrozen(replica)
        ? { settings: replica.settings, isLeased: isLeased(replica), ...replica.process }
        : [],
    );
  }

  /** Each process, with its private values and the digest of its image. */
  get processes(): { settings: ReplicaSettings; digest: string | undefined }[] {
    const running = [...this.#replicas.values()].filter(({ process }) => process);
    return running.map((replica) => {
      const { spec, image } = openedVersion(this.#versionOf(replica.unit), fakeValuesKey);
      return { settings: withPrivateValues(replica, privateValuesOf(spec)).settings, digest: image?.digest };
    });
  }

  #digestOf(unit: Unit): string | undefined {
    return this.#versionOf(unit).image?.digest;
  }

  #versionOf({ requirements }: Unit): Version {
    const { service, version } = requirements.replica!;
    return JSON.parse(this.registry.records.get(recordKeys.version(service, version))!.value);
  }

  /** The fence stops the units with Lost=stop, unless the host is back in time. */
  cutOff(registry: Registry): void {
    if (this.stale) return;
    this.stale = registry;
    const { agenda } = this.#world.clock;
    agenda.at(agenda.now + this.fenceMs, () => {
      for (const replica of this.stale === registry ? this.#replicas.values() : []) {
        if (replica.unit.requirements.lost !== "stop" || isLeased(replica)) continue;
        if (replica.process) this.#exit(replica);
        this.#replicas.delete(replica.name);
      }
    });
  }

  powerOff(): void {
    this.isOn = false;
    this.agent.powerOff();
    this.#world.pools.reboot(this.id);
    this.#hasRegistry = false;
    for (const { process } of this.#replicas.values())
      if (process) this.#world.events.push({ type: "kill", id: process.id });
    this.#replicas.clear();
  }

  wake(ms = watchMs): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    this.#world.work(ms, () => {
      this.#isAwake = false;
      if (this.isOn && !this.#hasRegistry) this.agent.start();
      this.#hasRegistry ||= this.isReachable;
      if (this.#hasRegistry) this.#reconcile();
    });
  }

  #reconcile(): void {
    const assigned = this.registry.assignedTo(this.id);
    for (const replica of this.#replicas.values())
      if (assigned.get(replica.name)?.content.hash !== replica.unit.content.hash) this.#stop(replica);
    for (const [name, unit] of assigned) {
      const { options } = unit.content;
      if (this.stale && unit.requirements.lost === "stop") continue;
      if (!this.#replicas.has(name))
        this.#replicas.set(name, {
          name,
          options,
          unit,
          settings: settingsOf(options)!,
          phase: "loaded",
          state: {},
          process: null,
        });
      const replica = this.#replicas.get(name)!;
      if (unit.desired === "launched" && ["loaded", "waiting"].includes(replica.phase)) this.#launch(replica);
    }
    if (this.isReachable) this.agent.follow();
    this.collectImageVolumes();
    this.#world.electPrimaries();
    if (this.isReachable) this.#report();
  }

  #launch(replica: Replica) {
    const { name, settings, unit } = replica;
    const isJob = settings.mode === "job";
    const set = (phase: Replica["phase"], state: object): void =>
      void Object.assign(replica, { phase, state });
    const succeeded = { health: "succeeded", exitStatus: 0 };
    const result = settings.pullOnly ? succeeded : this.#jobResults.get(name);
    if (result) return set("ended", result);
    if (this.#isFrozen(replica))
      return set("waiting", { health: "starting", problem: "waiting for the lease" });
    const directories = this.#mount(replica);
    if (typeof directories === "string") return set("waiting", { health: "starting", problem: directories });
    const problem = this.imageVolumes.prepare(replica, directories);
    if (problem) return set("waiting", { health: "starting", problem });
    const failed = {
      health: isJob ? "failed" : "unhealthy",
      restarts: 3,
      exitStatus: 1,
      problem: "exited with status 1",
    };
    if (
      settings.container!.image.endsWith("broken") ||
      this.#world.lacksImages.has(this.id) ||
      this.#world.images?.isBroken(this.#digestOf(unit), settings)
    ) {
      set("ended", { health: "starting" });
      return this.#later(replica, stableMs, () => set("ended", failed));
    }
    const id = `${settings.service}-${++this.#world.processes}`;
    const mounts = settings.volumes.map(({ source, target, readOnly }, index) => ({
      source,
      target,
      readOnly,
      found: directories[index]!.rows.filter((row) => !row.startsWith(seedPrefix)),
    }));
    const own = this.imageVolumes.of(name)?.rows;
    const covering = directories[mounts.findIndex(({ target }) => target === imageVolumePath)]?.rows;
    const found = own ?? covering?.map((row) => row.replace(seedPrefix, "")) ?? [];
    const hasImageVolume = mounts.some(({ source }) => isImageVolume(source));
    this.#world.events.push({
      type: "start",
      id,
      service: settings.service,
      slot: slotOf(unit, this.registry),
      host: this.name,
      mounts: mounts.filter(({ source }) => !isImageVolume(source)),
      isMember: Boolean(settings.primary),
      secret: settings.secrets[0]?.version,
      imageData: { found: [...found], isMounted: !own && !hasImageVolume },
    });
    own?.push(id);
    replica.process = { id, directories };
    this.#write(replica, id);
    this.#world.onRun?.();
    const exits = isJob || settings.container!.image.endsWith("once");
    set("running", { health: isJob ? "starting" : "healthy" });
    if (isJob) this.#jobResults.set(name, failed);
    this.#later(replica, stableMs, () => {
      if (!exits) return set("running", { health: "stable" });
      this.#exit(replica);
      if (isJob) this.#jobResults.set(name, succeeded);
      set("ended", succeeded);
    });
  }

  /** The directory of each mount, or why the replica waits. */
  #mount(replica: Replica): Files[] | string {
    const { service, volumes } = replica.settings;
    if (volumes.length === 0) return [];
    const running = [...this.#replicas.values()].filter(({ process }) => process);
    const verdict = gateVerdict(replica, running, clusterView(this.id, this.registry));
    if (verdict.type === "wait") return verdict.problem;
    const directories = volumes.map((mount, index) => {
      const { source } = mount;
      if (!isPath(source)) return this.#world.disks.mount(this.id, nameOfMount(service, mount));
      if (!this.paths.has(source) && !verdict.volumes[index]?.hasData) this.paths.set(source, { rows: [] });
      return this.paths.get(source) ?? `${source} is missing`;
    });
    return directories.find((each) => typeof each === "string") ?? (directories as Files[]);
  }

  #stop(replica: Replica): void {
    if (!replica.process) this.#replicas.delete(replica.name);
    const isFrozen = this.#isFrozen(replica);
    if (isFrozen && replica.process) this.#killIfReplaced(replica);
    if (isFrozen || replica.phase !== "running") return;
    replica.phase = "stopping";
    this.#later(replica, this.stopsSlowly ? stopMs.slow : stopMs.usual, () => {
      // It is stopped again after the thaw.
      if (this.#isFrozen(replica)) return void Object.assign(replica, { phase: "running" });
      this.#exit(replica);
      this.#replicas.delete(replica.name);
    });
  }

  #killIfReplaced({ name, process, settings }: Replica): void {
    const record = standbyIn(this.registry, projectOf(settings.service));
    if (record?.primary === this.id && !record.pairing?.revoked) return;
    this.#world.events.push({ type: "kill", id: process!.id });
    this.#replicas.delete(name);
  }

  #exit(replica: Replica): void {
    const { id } = replica.process!;
    this.#write(replica, `${id}.end`);
    this.#world.events.push({ type: "stop", id });
    replica.process = null;
  }

  #write({ settings, process }: Replica, token: string): void {
    for (const [index, { rows }] of process!.directories.entries())
      if (!settings.volumes[index]!.readOnly) rows.push(token);
  }

  /** Does nothing if the replica has left its present phase by then. */
  #later(replica: Replica, ms: number, change: () => void): void {
    const { name, phase } = replica;
    this.#world.work(ms, () => {
      if (this.#replicas.get(name) !== replica || replica.phase !== phase) return;
      change();
      this.wake(0);
    });
  }

  #ingress() {
    const catalog = this.#world.controller?.cluster.catalog;
    const reaching = reachingIngress(catalog);
    const statusOf = this.#world.images?.statusOf;
    if (!catalog || !statusOf) return reaching;
    const { revision, units } = this.registry;
    const confirming = { requests: [], connections: [], ...reaching, revision };
    if (this.name !== "h1") return confirming;
    const probes = probeResultsOf(catalog, this.id, (unit) => statusOf(this.#digestOf(units.get(unit)!)));
    return { ...confirming, probes };
  }

  #report(): void {
    const { id, name } = this;
    const draining = this.registry.metadataOf({ id, metadata: {} })[drainingKey] === "true";
    const ingress = this.#ingress();
    const units = [...this.#replicas.values()].map(({ name, unit, phase, state, settings }) => ({
      name,
      hash: unit.content.hash,
      launched: phase !== "loaded",
      load: "loaded",
      active: phase === "loaded" ? "inactive" : "active",
      sub: phase === "loaded" ? "dead" : "running",
      ...(ingress && { openPorts }),
      ...state,
      ...(this.imageVolumes.of(name) && { imageVolumes: imageVolumePath }),
      ...(settings.primary && { primary: this.#world.primaries.get(settings.service) === name }),
      ...((settings.primary || settings.publish.length > 0 || this.#world.images?.statusOf) && {
        address: this.#world.addressOf(name),
      }),
    }));
    const offer = {
      cpuMillis: 2000,
      memoryBytes: 2 ** 30,
      features,
    };
    void this.#world.engine.report({
      machine: {
        id,
        name,
        primaryIp: "",
        metadata: {},
        draining,
        clientUrl: id,
        offer,
        ingress,
        knownFormat: highestFormat,
      },
      incarnation: `${id} ${this.reboots}`,
      formerly: `${id} ${this.reboots - 1}`,
      challenged: false,
      skipConfirmation: true,
      revision: this.registry.revision,
      ttlMs: this.#world.ttlMs,
      periodMs: this.#world.reportPeriodMs,
      session: 0,
      sequence: 0,
      since: 0,
      units,
      gone: [],
    });
  }
}
