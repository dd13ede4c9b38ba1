/** The next changes to one service, collected by the rules in rollout.ts, converge.ts and job.ts. One transaction writes them. */

import type { HeldReservation } from "../../../../units/core/held-reservations.ts";
import { type Endpoints, listedIn } from "../../../spec/model/endpoints.ts";
import type { Membership } from "../../../spec/model/membership.ts";
import { replicaName } from "../../../spec/model/replica-unit.ts";
import { type Cluster, hasStoppingWriter, hostName, observe, type Replica, replicasOf } from "./observe.ts";
import type { Rollout, ServiceState, Version } from "./records.ts";
import { Placement } from "./slots/placement.ts";
import { drainMsOf, isLeasedOn, isTiedOncePlaced, type Position, replicaText } from "./template.ts";
import type { Timeline } from "./timeline.ts";
import { VolumeRecords } from "./volume-records.ts";

/** An action takes up to five of the 128 operations of a transaction. The rest follows in the next plan. */
const actionsMax = 24;
/** Of the units of one plan, well below the store's limit for a request. */
const textLengthMax = 256 * 1024;

export type Action =
  | { readonly type: "create"; readonly name: string; readonly text: string; readonly launched: boolean }
  /** Ties a placed replica to its machine and starts it. */
  | { readonly type: "launch"; readonly replica: Replica; readonly text: string }
  /** Keeps a completed one-shot from starting again, on any host. */
  | { readonly type: "complete"; readonly replica: Replica }
  | { readonly type: "remove"; readonly replica: Replica };

export class Plan {
  readonly cluster: Cluster;
  /** Without the withdrawn ones. */
  replicas: readonly Replica[];
  readonly withdrawn: readonly Replica[];
  /** The units that fetch an image. */
  readonly pulls: readonly Replica[];
  readonly oneOffs: readonly Replica[];
  readonly actions: Action[] = [];
  readonly events: string[] = [];
  /** The events that are not routine. */
  readonly failovers: string[] = [];
  readonly volumes: VolumeRecords;
  readonly placement: Placement;
  /** The other services that must be unchanged when the plan is written. */
  readonly dependencies: Set<string> = new Set();
  readonly #leaving = new Set<string>();
  #textLength = 0;
  readonly #timeline: Timeline;
  readonly #before: ServiceState;
  state: ServiceState;
  /** The service has no replicas left, and its records are deleted. */
  isFinal = false;
  /** The last serving replica is about to stop (hold.ts). */
  needsHold = false;
  /** A job has just ended, and waits for the next round of its project's standby (job-copy.ts). */
  needsCopy = false;
  /** Null if they stay as they are. */
  endpoints: Endpoints | null = null;
  membership: Membership | null = null;
  held: readonly HeldReservation[] | null = null;
  /** Only the next plan can read it with `version`. */
  newVersion: Version | null = null;
  /** Plan again after this time, even if nothing changes. */
  wakeInMs: number = Number.POSITIVE_INFINITY;

  constructor(state: ServiceState, cluster: Cluster, timeline: Timeline) {
    this.state = this.#before = state;
    this.cluster = cluster;
    this.volumes = new VolumeRecords(cluster.catalog);
    this.placement = new Placement(cluster, this.volumes);
    const replicas = replicasOf(state.name, cluster);
    this.replicas = replicas.filter(({ health }) => health !== "draining");
    this.withdrawn = replicas.filter(({ health }) => health === "draining");
    const pulls = cluster.catalog
      .unitsOf(state.name)
      .filter(({ requirements }) => requirements.replica!.pullOnly);
    this.pulls = pulls.map((unit) => observe(unit, cluster));
    this.oneOffs = cluster.catalog.oneOffsOf(state.name).map((unit) => observe(unit, cluster));
    this.#timeline = timeline;
    timeline.advance();
  }

  get isEmpty(): boolean {
    const changes = this.actions.length + this.volumes.changed.size;
    return (
      this.state === this.#before &&
      changes === 0 &&
      !this.isFinal &&
      !(this.endpoints ?? this.membership ?? this.held)
    );
  }

  get isFull(): boolean {
    if (this.#textLength >= textLengthMax) return true;
    return this.actions.length > 0 && this.actions.length + this.volumes.read.size >= actionsMax;
  }

  /** Whether a replica that is no longer wanted may still be running. */
  get hasStopping(): boolean {
    return this.#leaving.size + this.withdrawn.length > 0 || hasStoppingWriter(this.state.name, this.cluster);
  }

  /** Whether this plan removes or withdraws the replica. */
  isLeaving(replica: Replica): boolean {
    return this.#leaving.has(replica.name);
  }

  version(version: number | undefined): Version | undefined {
    return this.cluster.catalog.version(this.state.name, version);
  }

  set(changes: Partial<ServiceState>): void {
    this.state = { ...this.state, ...changes };
  }

  setRollout(changes: Partial<Rollout>, event: string): void {
    this.set({ rollout: { ...this.state.rollout, ...changes } });
    this.events.push(event);
  }

  /** For the rest of this plan, the replicas of `version` are at best `healthy`. Call it before any of them is changed. */
  withholdStable(version: number): void {
    this.replicas = this.replicas.map((each) =>
      each.version === version && each.health === "stable" ? { ...each, health: "healthy" } : each,
    );
  }

  dependOn(others: readonly ServiceState[]): void {
    for (const { name } of others) this.dependencies.add(name);
  }

  wakeIn(ms: number): void {
    this.wakeInMs = Math.min(this.wakeInMs, ms);
  }

  /** See Timeline.first. */
  first(subject: string, value: string): string {
    return this.#timeline.first(subject, value, this.cluster.now);
  }

  /** See Timeline.highest. */
  highest(subject: string, scope: string, value: number): number {
    return this.#timeline.highest(`${subject} ${scope}`, value, this.cluster.now);
  }

  /** Whether `subject` has had this value for `ms`. If not, the service is planned again when it will have. */
  hasLasted(subject: string, value: string, ms: number): boolean {
    const left = ms - this.#timeline.elapsed(subject, value, this.cluster.now);
    if (left > 0) this.wakeIn(left);
    return left <= 0;
  }

  /** Returns the unit's name, or null if the plan is full. */
  create(version: Version, position: Position, reason: string): string | null {
    if (this.isFull) return null;
    const { units, releases } = this.cluster.catalog.registry;
    let serial = this.state.nextSerial;
    // A plain unit may have the name.
    const isTaken = (name: string): boolean => units.has(name) || releases.has(name);
    while (isTaken(replicaName(this.state.name, serial))) serial++;
    const name = replicaName(this.state.name, serial);
    const launched = position.pullOnly || position.oneOff !== undefined || !isTiedOncePlaced(version.spec);
    this.set({ nextSerial: serial + 1 });
    this.actions.push({ type: "create", name, text: this.#textOf(version, position), launched });
    this.events.push(`created ${name} (version ${version.version}): ${reason}`);
    return name;
  }

  launch(replica: Replica, version: Version): void {
    this.actions.push({
      type: "launch",
      replica,
      text: this.#textOf(version, { slot: replica.slot, machine: replica.machine! }),
    });
  }

  complete(replica: Replica): void {
    const earlier =
      this.state.completed?.filter((name) => this.cluster.catalog.registry.units.has(name)) ?? [];
    this.set({ completed: [...earlier, replica.name] });
    this.actions.push({ type: "complete", replica });
  }

  #textOf(version: Version, position: Position): string {
    const { mayComplete: _mayComplete, ...spec } = version.spec;
    const { catalog } = this.cluster;
    const isLeased = isLeasedOn(position.machine, spec, catalog);
    const text = replicaText(
      this.state.keepsRunning ? { ...version, spec } : version,
      { ...position, isLeased },
      catalog.registry.format,
    );
    this.#textLength += text.length;
    return text;
  }

  /** A replica that receives traffic is withdrawn first, and traffic.ts removes it later. False if the plan is full. */
  remove(replica: Replica, reason: string): boolean {
    if (!this.#receivesTraffic(replica)) return this.removeNow(replica, reason);
    this.set({ withdrawn: [...this.#stillWithdrawn(), replica.name] });
    this.#leave(replica, "draining", reason);
    return true;
  }

  removeNow(replica: Replica, reason: string): boolean {
    if (this.isFull) return false;
    this.actions.push({ type: "remove", replica });
    this.set({ withdrawn: this.#stillWithdrawn().filter((name) => name !== replica.name) });
    this.#leave(replica, "removed", reason);
    return true;
  }

  /** Without the names of units that something else has deleted. */
  #stillWithdrawn(): string[] {
    return this.state.withdrawn.filter((name) => this.cluster.catalog.registry.units.has(name));
  }

  /** Whether the replica has been out of the endpoints for long enough to have no connections left. */
  hasBeenUnlisted({ name, version }: Replica): boolean {
    return this.hasLasted(`unlisted ${name}`, "", drainMsOf(this.version(version)));
  }

  #receivesTraffic(replica: Replica): boolean {
    const { catalog, table } = this.cluster;
    if (
      replica.condition === "gone" ||
      ![...table.machines.values()].some(({ report }) => report.machine.balancer)
    )
      return false;
    const endpoints = catalog.endpoints(this.state.name);
    // No other replica can take over until the primary has stopped, so draining would only lengthen the outage.
    if (endpoints?.primaryOnly) return false;
    if (endpoints?.hold && this.#holdReplacesDrain(replica)) return false;
    if (listedIn(endpoints).some(({ unit }) => unit === replica.name)) return true;
    // A replica that has just failed a check still has its connections.
    return endpoints !== undefined && replica.health === "unhealthy" && !this.hasBeenUnlisted(replica);
  }

  /** A hold has let the open requests finish, except on a route without one. */
  #holdReplacesDrain({ version }: Replica): boolean {
    const { rollout, routes = [] } = this.version(version)?.spec ?? {};
    return rollout?.drainForMs === undefined && routes.every(({ holdMs }) => holdMs !== 0);
  }

  #leave(replica: Replica, verb: string, reason: string): void {
    const { name, machine } = replica;
    this.#leaving.add(name);
    this.set({ evicted: this.state.evicted.filter((each) => each !== name) });
    this.events.push(`${verb} ${name}${machine ? ` on ${hostName(machine, this.cluster)}` : ""}: ${reason}`);
  }
}
