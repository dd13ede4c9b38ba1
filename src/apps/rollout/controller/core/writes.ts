/** Changes to services as transactions. Each compares the engine's claim and the revision of every state that it was decided on. */

import { highestFormat } from "../../../../base/format.ts";
import { storedState } from "../../../../base/previous-release/records.ts";
import { type RecordKey, RecordWrite, recordIn } from "../../../../cluster/records/core/record.ts";
import type { Compare, Init, RequestOp, TxnRequest } from "../../../../store/state/kv.ts";
import { heldPrefix } from "../../../../units/core/held-reservations.ts";
import { recordsPrefix, registryKeys } from "../../../../units/core/registry.ts";
import {
  claimed,
  holds,
  put,
  remove,
  unchanged,
  unchangedBelow,
  writeUnit,
} from "../../../../units/core/registry-writes.ts";
import { hashOfUnitText } from "../../../../units/core/unit-file.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { type EntryKind, pairsOf, type TimelineEntry, timelineWrites } from "../../timeline/core/entries.ts";
import type { Catalog } from "./catalog.ts";
import type { Replica } from "./observe.ts";
import type { Plan } from "./plan.ts";
import { remainsAt } from "./projects/remains.ts";
import { recordKeys, type ServiceState, storeKey, type Version } from "./records.ts";
import type { VolumeRecords } from "./volume-records.ts";

/** What a command changes of one service. */
export interface Edit {
  readonly state: ServiceState;
  readonly version?: Version;
  /** The record of `version.unitsOf`, which hosts read. */
  readonly unitVersion?: Version;
  readonly event?: string;
}

export class Write extends RecordWrite {
  readonly #catalog: Catalog;
  readonly #time: number;
  readonly events: TimelineEntry[] = [];

  constructor(catalog: Catalog, time: number) {
    super();
    this.#catalog = catalog;
    this.#time = time;
    const { format, formatRevision } = catalog.registry;
    // A write in the old format must not follow the migration.
    if (format < highestFormat) this.compare.push(unchanged(registryKeys.format(), formatRevision));
  }

  edit({ state, version, unitVersion, event }: Edit): this {
    this.#putState(state.name, state, event ? [event] : []);
    for (const each of [version ?? [], unitVersion ?? []].flat()) this.#putVersion(state.name, each);
    return this;
  }

  /** Makes the write fail if any record has been written since it was decided. */
  requireUnchangedRecords(): void {
    this.compare.push(unchangedBelow(recordsPrefix, this.#catalog.registry.revision));
  }

  #putVersion(service: string, version: Version): void {
    const key = storeKey(recordKeys.version(service, version.version));
    this.success.push(put(key, JSON.stringify(this.#catalog.sealed(version))));
  }

  plan(plan: Plan): this {
    const { state, isFinal, events, actions } = plan;
    const replicas = [...plan.replicas, ...plan.withdrawn, ...plan.pulls, ...plan.oneOffs];
    this.#putState(state.name, isFinal ? null : state, isFinal ? [] : events);
    if (isFinal) this.event(state.name, "the service is removed", "change");
    else for (const message of plan.failovers) this.event(state.name, message, "failover");
    if (isFinal) {
      const remains = remainsAt(this.#time, state, this.#catalog);
      this.success.push(put(storeKey(recordKeys.removed(state.name)), JSON.stringify(remains)));
    }
    for (const other of plan.dependencies)
      this.compare.push(unchanged(storeKey(recordKeys.state(other)), this.#catalog.revisionOf(other)));
    if (plan.newVersion) this.#putVersion(state.name, plan.newVersion);
    this.#putEndpoints(plan);
    const membersKey = storeKey(recordKeys.membership(state.name));
    if (plan.membership) this.success.push(put(membersKey, JSON.stringify(plan.membership)));
    else if (isFinal && this.#catalog.membership(state.name)) this.success.push(remove(membersKey));
    const heldKey = storeKey(heldPrefix + state.name);
    if (plan.held)
      this.success.push(plan.held.length > 0 ? put(heldKey, JSON.stringify(plan.held)) : remove(heldKey));
    this.volumes(plan.volumes);
    const hashes = new Map<string, string>();
    const users = new Set(replicas);
    for (const action of actions) {
      if (action.type === "complete") {
        this.success.push(put(registryKeys.targetState(action.replica.name), "loaded"));
        continue;
      }
      if (action.type !== "create") {
        this.compare.push(isStillPlaced(action.replica));
        users.delete(action.replica);
      }
      if (action.type === "remove") {
        this.success.push(...removal(action.replica));
        continue;
      }
      const { text } = action;
      const isFirst = !hashes.has(text);
      if (isFirst) hashes.set(text, hashOfUnitText(text));
      const name = action.type === "create" ? action.name : action.replica.name;
      const desired = action.type === "launch" || action.launched ? "launched" : "loaded";
      // A transaction may write a key only once.
      const content = { hash: hashes.get(text)!, ...(isFirst && { text }) };
      const { compare, success } = writeUnit(name, content, desired, null);
      if (action.type === "create") this.compare.push(...compare!);
      this.success.push(...success!);
    }
    // The text names its service, so no other unit shares it.
    const unused = new Set(replicas.map(({ unit }) => unit.content.hash));
    for (const hash of [...hashes.values(), ...[...users].map(({ unit }) => unit.content.hash)])
      unused.delete(hash);
    for (const hash of unused) this.success.push(remove(registryKeys.content(hash)));
    return this;
  }

  volumes({ read, changed }: VolumeRecords): this {
    for (const [owner, revision] of read)
      this.compare.push(unchanged(storeKey(recordKeys.volumes(owner)), revision));
    return this.#putVolumes(changed);
  }

  /** A deploy reads more records than a transaction can compare one by one, so it compares their whole range. */
  volumesOfDeploy({ changed }: VolumeRecords): this {
    this.compare.push(unchangedBelow(storeKey(recordKeys.volumes("")), this.#catalog.registry.revision));
    return this.#putVolumes(changed);
  }

  #putVolumes(changed: VolumeRecords["changed"]): this {
    for (const [owner, record] of changed)
      this.success.push(put(storeKey(recordKeys.volumes(owner)), JSON.stringify(record)));
    return this;
  }

  /** Sets a record of the registry. */
  record<Value>(key: RecordKey<Value>, value: NoInfer<Value> | null): this {
    return this.set(recordIn(this.#catalog.registry.records, key), value);
  }

  /** Without a kind, the event is routine. */
  event(service: string, message: string, kind?: EntryKind): this {
    this.events.push({ time: this.#time, kind, service, project: projectOf(service), message });
    return this;
  }

  projectEvent(project: string, message: string): void {
    this.events.push({ time: this.#time, message, kind: "change", project });
  }

  override get isEmpty(): boolean {
    return this.success.length + this.events.length === 0;
  }

  /** `nextId` names the keys of the events. */
  request(claim: number, nextId: () => string): Init<TxnRequest> {
    const events = timelineWrites(pairsOf(this.events, this.#time, nextId));
    return { compare: [claimed(claim), ...this.compare], success: nested([...this.success, ...events]) };
  }

  /** The key of a virtual IP is created only if it is absent, so two services cannot take the same one. */
  #putEndpoints({ state: { name }, endpoints, isFinal }: Plan): void {
    const before = this.#catalog.endpoints(name);
    const key = storeKey(recordKeys.endpoints(name));
    if (isFinal && before)
      this.success.push(remove(key), remove(storeKey(recordKeys.address(before.address))));
    if (!endpoints) return;
    this.success.push(put(key, JSON.stringify(endpoints)));
    if (before) return;
    const addressKey = storeKey(recordKeys.address(endpoints.address));
    this.compare.push(unchanged(addressKey, 0));
    this.success.push(put(addressKey, name));
  }

  #putState(service: string, state: ServiceState | null, events: readonly string[]): void {
    const key = storeKey(recordKeys.state(service));
    this.compare.push(unchanged(key, this.#catalog.revisionOf(service)));
    this.success.push(state ? put(key, JSON.stringify(storedState(state))) : remove(key));
    for (const version of this.#catalog.state(service)?.versions ?? [])
      if (!state?.versions.includes(version))
        this.success.push(remove(storeKey(recordKeys.version(service, version))));
    for (const message of events) this.event(service, message);
  }
}

/** The store allows 128 operations on one level, and a nested transaction may have those that its parent leaves. */
function nested(operations: Init<RequestOp>[]): Init<RequestOp>[] {
  if (operations.length <= 128) return operations;
  const groups = Map.groupBy(operations, (_, index) => Math.floor(index / 16));
  return [...groups.values()].map((success) => ({ request_txn: { success } }));
}

function isStillPlaced({ name, machine }: Replica): Init<Compare> {
  const key = registryKeys.target(name);
  return machine === null ? unchanged(key, 0) : holds(key, machine);
}

/** As for any unit, the release stays until the machine has stopped it. */
function removal({ name, machine }: Replica): Init<RequestOp>[] {
  const unit = [remove(registryKeys.object(name)), remove(registryKeys.targetState(name))];
  if (machine === null) return unit;
  return [...unit, remove(registryKeys.target(name)), put(registryKeys.release(name), machine)];
}
