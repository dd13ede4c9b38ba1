/** The next changes to one service, collected by the rules in rollout.ts, converge.ts and job.ts. One transaction writes them. */
import { type Cluster, hostName, observe, type Replica, replicasOf } from "./observe.ts";
import type { Rollout, ServiceState, Version } from "./records.ts";
import { replicaName } from "./replica-unit.ts";
import { isTiedOncePlaced, type Position, replicaText } from "./template.ts";
import type { Timeline } from "./timeline.ts";

/** An action takes up to five of the 128 operations of a transaction. The rest follows in the next plan. */
const actionsMax = 24;

export type Action =
  | { readonly type: "create"; readonly name: string; readonly text: string; readonly launched: boolean }
  /** Ties a placed replica to its machine and starts it. */
  | { readonly type: "launch"; readonly replica: Replica; readonly text: string }
  | { readonly type: "remove"; readonly replica: Replica };

export class Plan {
  readonly cluster: Cluster;
  readonly replicas: readonly Replica[];
  /** The units that fetch an image. */
  readonly pulls: readonly Replica[];
  readonly actions: Action[] = [];
  readonly events: string[] = [];
  readonly #timeline: Timeline;
  readonly #before: ServiceState;
  state: ServiceState;
  /** The service has no replicas left, and its records are deleted. */
  isFinal = false;
  /** Plan again after this time, even if nothing changes. */
  wakeInMs: number = Number.POSITIVE_INFINITY;

  constructor(state: ServiceState, cluster: Cluster, timeline: Timeline) {
    this.state = this.#before = state;
    this.cluster = cluster;
    this.replicas = replicasOf(state.name, cluster);
    const pulls = cluster.catalog
      .unitsOf(state.name)
      .filter(({ requirements }) => requirements.replica!.pullOnly);
    this.pulls = pulls.map((unit) => observe(unit, cluster));
    this.#timeline = timeline;
    timeline.advance();
  }

  get isEmpty(): boolean {
    return this.state === this.#before && this.actions.length === 0 && !this.isFinal;
  }

  get isFull(): boolean {
    return this.actions.length >= actionsMax;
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

  wakeIn(ms: number): void {
    this.wakeInMs = Math.min(this.wakeInMs, ms);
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
    const launched = position.pullOnly || !isTiedOncePlaced(version.spec);
    this.set({ nextSerial: serial + 1 });
    this.actions.push({ type: "create", name, text: replicaText(version, position), launched });
    this.events.push(`created ${name} (version ${version.version}): ${reason}`);
    return name;
  }

  launch(replica: Replica, version: Version): void {
    this.actions.push({ type: "launch", replica, text: replicaText(version, { machine: replica.machine! }) });
  }

  /** False if the plan is full. */
  remove(replica: Replica, reason: string): boolean {
    if (this.isFull) return false;
    const { name, machine } = replica;
    this.actions.push({ type: "remove", replica });
    if (this.state.evicted.includes(name))
      this.set({ evicted: this.state.evicted.filter((each) => each !== name) });
    this.events.push(
      `removed ${name}${machine ? ` from ${hostName(machine, this.cluster)}` : ""}: ${reason}`,
    );
    return true;
  }
}
