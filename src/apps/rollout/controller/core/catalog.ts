/** The services in a registry: their records, parsed on first use, and an index of their replicas. */

import { formats } from "../../../../base/format.ts";
import { parseRecord } from "../../../../cluster/records/core/record.ts";
import { MultiMap } from "../../../../units/core/multi-map.ts";
import type { Registry, RegistryDelta, StoredRecord, Unit } from "../../../../units/core/registry.ts";
import { type Endpoints, isEndpoints } from "../../../spec/model/endpoints.ts";
import { isMembership, type Membership } from "../../../spec/model/membership.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { serviceOfName } from "../../../spec/model/replica-unit.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import { projectOfStandbyOwner, standbyOwner } from "../../../spec/model/standby.ts";
import {
  isOwnerRecord,
  type OwnerRecord,
  type StandbyRecord,
  type Volume,
  volumeKeyPrefix,
} from "../../../spec/model/volumes.ts";
import { NetworkIndex } from "./projects/networks.ts";
import {
  goalOf,
  hasFailed,
  hasSource,
  isState,
  isVersion,
  namesUnder,
  type Remains,
  recordKeys,
  type ServiceState,
  type Version,
  withReplicas,
} from "./records.ts";
import { noCipher, openedVersion, sealedVersion, type ValuesCipher } from "./sealed-values.ts";

const statePrefix = recordKeys.state("");

export class Catalog {
  readonly registry: Registry;
  readonly #parsed = new WeakMap<StoredRecord, unknown>();
  readonly #cipher: ValuesCipher;
  readonly #opened = new WeakMap<Version, Version>();
  readonly #names = new Set<string>();
  readonly #owners = new Set<string>();
  readonly #projectOwners = new MultiMap<string>();
  readonly #projects = new MultiMap<string>();
  /** By project, the services with a version in use whose standby is synchronous. */
  readonly #synchronous = new MultiMap<string>();
  readonly #replicas = new MultiMap<string>();
  readonly #released = new MultiMap<string>();
  readonly #networks = new NetworkIndex();

  /** Without a cipher, the specs of sealed versions have placeholders for their private values. */
  constructor(registry: Registry, cipher: ValuesCipher = noCipher) {
    this.#cipher = cipher;
    this.registry = registry;
    this.update({
      units: new Set([...registry.units.keys(), ...registry.releases.keys()]),
      records: new Set(registry.records.keys()),
    });
  }

  /** Call it after each change of the registry. Returns the services that the change concerns. */
  update({ units, records }: Pick<RegistryDelta, "units" | "records">): Set<string> {
    const touched = new Set<string>();
    for (const key of records) {
      if (key.startsWith(volumeKeyPrefix)) {
        const owner = key.slice(volumeKeyPrefix.length);
        const change = this.registry.records.has(key) ? "add" : "delete";
        this.#owners[change](owner);
        this.#projectOwners[change](projectOf(owner), owner);
        for (const name of [
          owner,
          ...this.#projects.get(projectOfStandbyOwner(owner) ?? ""),
          ...(this.volumes(owner)?.volumes.flatMap(({ services }) => services) ?? []),
        ])
          touched.add(name);
      }
      if (!key.startsWith(statePrefix)) continue;
      const name = key.slice(statePrefix.length);
      touched.add(name);
      if (this.registry.records.has(key)) this.#names.add(name);
      else this.#names.delete(name);
      this.#projects[this.#names.has(name) ? "add" : "delete"](projectOf(name), name);
      const state = this.state(name);
      const latest = state && hasFailed(state.rollout.phase) ? state.stable : state?.target;
      for (const other of this.#networks.set(name, this.version(name, latest?.version)?.spec.networks))
        touched.add(other);
      for (const other of this.#indexReplication(name, state)) touched.add(other);
    }
    for (const unit of units) {
      const service = serviceOfName(unit);
      if (service === null) continue;
      touched.add(service);
      const isReplica = this.registry.units.get(unit)?.requirements.replica?.service === service;
      this.#replicas[isReplica ? "add" : "delete"](service, unit);
      this.#released[this.registry.releases.has(unit) ? "add" : "delete"](service, unit);
    }
    return touched;
  }

  /** Returns the services whose routes gain or lose the gate. */
  #indexReplication(name: string, state: ServiceState | undefined): Iterable<string> {
    const project = projectOf(name);
    const before = this.isSynchronous(project);
    const specs = state ? this.specsInUse(state) : [];
    if (specs.some(({ standby }) => standby?.replication === "sync")) this.#synchronous.add(project, name);
    else this.#synchronous.delete(project, name);
    return this.isSynchronous(project) === before ? [] : this.#projects.get(project);
  }

  /** Whether any version in use in the project has a standby with synchronous replication. */
  isSynchronous(project: string): boolean {
    return this.#synchronous.get(project).size > 0;
  }

  get names(): ReadonlySet<string> {
    return this.#names;
  }

  inProject(project: string): string[] {
    return [...this.#projects.get(project)].sort();
  }

  membership(service: string): Membership | undefined {
    return this.#read<Membership>(recordKeys.membership(service), isMembership);
  }

  /** The service that makes the network internal for `service`. A removed one counts unless its file has other services on the network. */
  internalBy(service: string, network: string): string | undefined {
    const declarer = this.#networks.declarerOf(network);
    const recorded = this.membership(service)?.networks.find(({ name }) => name === network)?.internalBy;
    if (declarer || !recorded || this.state(recorded)) return declarer;
    const file = this.remains(recorded)?.provenance?.source;
    const isRedeclared = this.#networks
      .membersOf(network)
      .some((name) => hasSource(this.state(name)?.provenance, file));
    return isRedeclared ? undefined : recorded;
  }

  membersOf(network: string): string[] {
    return this.#networks.membersOf(network);
  }

  /** True if all networks of the spec are internal. */
  isInternal({ name, networks }: ServiceSpec): boolean {
    return networks?.every((network) => network.internal || this.internalBy(name, network.name)) ?? false;
  }

  /** In name order. */
  states(): ServiceState[] {
    return [...this.#names].sort().flatMap((name) => this.state(name) ?? []);
  }

  state(service: string): ServiceState | undefined {
    return this.#read<ServiceState>(recordKeys.state(service), (state) => isState(state, service));
  }

  /** The revision that last wrote the service's state; 0 if there is none. */
  revisionOf(service: string): number {
    return this.registry.records.get(recordKeys.state(service))?.revision ?? 0;
  }

  version(service: string, version: number | undefined): Version | undefined {
    if (version === undefined) return undefined;
    const stored = this.#read<Version>(recordKeys.version(service, version), isVersion);
    return stored && this.opened(stored);
  }

  /** A version as the store has it, with its whole spec. A failure is not remembered, because the key may not have been read yet. */
  opened(stored: Version): Version {
    if (stored.sealedValues === undefined) return stored;
    const version = this.#opened.get(stored) ?? openedVersion(stored, this.#cipher);
    if (version !== stored) this.#opened.set(stored, version);
    return version;
  }

  /** A version as the store must have it. */
  sealed(version: Version): Version {
    return this.registry.format >= formats.closed ? sealedVersion(version, this.#cipher) : version;
  }

  /** The version of the last rollout that succeeded. */
  stableVersion(service: string): Version | undefined {
    return this.version(service, this.state(service)?.stable?.version);
  }

  /** Oldest first. */
  keptVersions(service: string): Version[] {
    return this.state(service)?.versions.flatMap((each) => this.version(service, each) ?? []) ?? [];
  }

  /** The service and the others of its deploy. One that has been removed or deployed again since no longer counts. */
  deployOf(state: ServiceState): ServiceState[] {
    const peers = state.rollout.peers.flatMap((name) => this.state(name) ?? []);
    return [state, ...peers.filter(({ rollout, removing }) => rollout.id === state.rollout.id && !removing)];
  }

  /** The version that should run, with the present number of replicas. */
  goalVersion(state: ServiceState): Version | undefined {
    const goal = goalOf(state);
    const version = this.version(state.name, goal?.version);
    return version && withReplicas(version, goal!.replicas);
  }

  /** The specs that run, or would after a rollback or once a waiting rollout begins. */
  specsInUse(state: ServiceState): ServiceSpec[] {
    return this.versionsInUse(state).map(({ spec }) => spec);
  }

  versionsInUse({ name, stable, target, rollout }: ServiceState): Version[] {
    return [stable, rollout.phase === "rolled-back" ? null : target].flatMap((each) => {
      const version = this.version(name, each?.version);
      return version ? withReplicas(version, each!.replicas) : [];
    });
  }

  volumes(owner: string): OwnerRecord | undefined {
    return this.#read<OwnerRecord>(recordKeys.volumes(owner), isOwnerRecord);
  }

  volumesRevision(owner: string): number {
    return this.registry.records.get(recordKeys.volumes(owner))?.revision ?? 0;
  }

  standby(project: string): StandbyRecord | undefined {
    return this.volumes(standbyOwner(project))?.standby;
  }

  allVolumes(): Volume[] {
    return [...this.#owners].flatMap((owner) => this.volumes(owner)?.volumes ?? []);
  }

  volumesIn(project: string): Volume[] {
    return [...this.#projectOwners.get(project)].flatMap((owner) => this.volumes(owner)?.volumes ?? []);
  }

  endpoints(service: string): Endpoints | undefined {
    return this.#read<Endpoints>(recordKeys.endpoints(service), isEndpoints);
  }

  endpointsRevision(service: string): number {
    return this.registry.records.get(recordKeys.endpoints(service))?.revision ?? 0;
  }

  /** The services that have remains. */
  removedNames(): string[] {
    return this.namesUnder(recordKeys.removed(""));
  }

  namesUnder(prefix: string): string[] {
    return namesUnder(prefix, this.registry.records.keys());
  }

  remains(service: string): Remains | undefined {
    return this.#read<Remains>(recordKeys.removed(service), (value) => {
      const { homes, nextSerial, claims, builtTags = [] } = (value ?? {}) as Partial<Remains>;
      const lists = [homes, builtTags, ...(claims ? [claims.hosts, claims.ports] : [])];
      return lists.every(Array.isArray) && Number.isFinite(nextSerial);
    });
  }

  replicasOf(service: string): Unit[] {
    return this.unitsOf(service).filter(
      ({ requirements: { replica } }) => !replica!.pullOnly && !replica!.oneOff,
    );
  }

  oneOffsOf(service: string): Unit[] {
    return this.unitsOf(service).filter(({ requirements }) => requirements.replica!.oneOff);
  }

  /** The replicas, the one-off replicas, and the units that fetch an image. */
  unitsOf(service: string): Unit[] {
    return [...this.#replicas.get(service)].map((name) => this.registry.units.get(name)!);
  }

  /** Whether a removed replica may still be running: on that machine, or on any. */
  hasStopping(service: string, machine?: string): boolean {
    return this.stopping(service, machine).length > 0;
  }

  /** The removed replicas whose hosts have not confirmed their stop. */
  stopping(service: string, machine?: string): string[] {
    const { units, releases } = this.registry;
    return [...this.#released.get(service)].filter(
      (name) => !units.has(name) && (machine === undefined || releases.get(name)?.machine === machine),
    );
  }

  #read<Value>(key: string, isValid: (value: unknown) => boolean): Value | undefined {
    const record = this.registry.records.get(key);
    if (!record) return undefined;
    let value = this.#parsed.get(record);
    if (value === undefined) {
      value = [parseRecord(record)].find(isValid) ?? null;
      this.#parsed.set(record, value);
    }
    return (value ?? undefined) as Value | undefined;
  }
}

/** For an agent that keeps no Catalog. */
export function serviceNames({ records }: Registry): Set<string> {
  return new Set(namesUnder(statePrefix, records.keys()));
}
