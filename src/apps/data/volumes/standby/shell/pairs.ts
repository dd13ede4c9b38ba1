/** This host's roles in the pairs of ../FAILOVER.md. They follow the registry. Until that has been read, the previous agent's roles go on. */
import { messageOf } from "../../../../../base/errors.ts";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { standbyIn } from "../../../../replicas/driver/core/volume-gate.ts";
import { Grantor, type GrantReport } from "./grantor.ts";
import { newKey } from "./keys.ts";
import type { PairPorts, SavedPairs, SavedPrimary } from "./pair-ports.ts";
import type { GateRequest, GrantRequest, PeerHandlers } from "./peer-ports.ts";
import { Primary } from "./primary.ts";

export class Pairs implements PeerHandlers {
  readonly #ports: PairPorts;
  readonly #primaries = new Map<string, Primary>();
  readonly #grantor: Grantor;
  #confirmedUntil = Number.NEGATIVE_INFINITY;
  #savedText: string;
  #hasFollowed = false;
  #isClosed = false;

  /** `startedAt`: of this agent. */
  constructor(saved: SavedPairs, startedAt: number, ports: PairPorts) {
    this.#ports = ports;
    this.#savedText = JSON.stringify(saved);
    this.#grantor = new Grantor({ keyHashes: saved.standbys, startedAt }, ports.clock);
    for (const [project, primary] of Object.entries(saved.primaries)) this.#becomePrimary(project, primary);
  }

  get saved(): SavedPairs {
    const primaries = Object.fromEntries(
      [...this.#primaries].map(([project, { saved }]) => [project, saved]),
    );
    return { primaries, standbys: this.#grantor.keyHashes };
  }

  /** The projects in which this host has a role. */
  get projects(): string[] {
    return [...this.#primaries.keys(), ...Object.keys(this.#grantor.keyHashes)];
  }

  /** Call it with the projects whose standby record may have changed, once the cluster has `formats.pairs`. */
  follow(projects: Iterable<string>): void {
    const { cluster, freezer, logger } = this.#ports;
    if (this.#isClosed) return;
    for (const project of projects) {
      const record = standbyIn(cluster.registry, project);
      const { pairing } = record ?? {};
      const { [project]: _before, ...others } = this.#grantor.keyHashes;
      const grants = pairing?.standby === cluster.machine && !pairing.revoked;
      this.#grantor.keyHashes = grants ? { ...others, [project]: pairing.keyHash } : others;
      const subvolume = record?.primary === cluster.machine ? record.subvolume : undefined;
      const primary = this.#primaries.get(project);
      if (primary && primary.subvolume !== subvolume) {
        primary.close();
        this.#primaries.delete(project);
        freezer.release(project).catch((error: unknown) => {
          logger.warn({ project, problem: messageOf(error) }, "failed to end a lease");
        });
      }
      if (subvolume === undefined) continue;
      if (!this.#primaries.has(project))
        this.#becomePrimary(project, { subvolume, key: newKey(), turn: pairing?.turn ?? 0, possible: [] });
      this.#primaries.get(project)!.follow(record!);
    }
    this.#hasFollowed = true;
    this.confirmed(this.#confirmedUntil);
    this.#save();
  }

  replicasChanged(): void {
    for (const primary of this.#primaries.values()) primary.replicasChanged();
  }

  /** The leader has confirmed a report, and `follow` has seen all that the leader had seen by then. */
  confirmed(until: number): void {
    this.#confirmedUntil = Math.max(this.#confirmedUntil, until);
    // A saved role may have ended while the agent was down.
    if (this.#hasFollowed) for (const primary of this.#primaries.values()) primary.confirmed(until);
  }

  async grant(request: GrantRequest): Promise<number> {
    return this.#grantor.grant(request);
  }

  accepts(project: string, key: string): boolean {
    return this.#grantor.accepts(project, key);
  }

  grantReport(project: string): GrantReport {
    // It throws if a revocation could not be saved.
    this.#save();
    return this.#grantor.report(project);
  }

  async confirmWrites({ project, subvolume, isBypass }: GateRequest): Promise<void> {
    const primary = this.#primaries.get(project);
    if (primary?.subvolume !== subvolume || this.#isClosed)
      throw conflict(`this host is not the primary of ${project}`);
    await primary.confirmWrites(isBypass);
  }

  /** Lets the projects of both roles outlast a restart of this agent. */
  async beforeStop(): Promise<void> {
    const primaries = [...this.#primaries.values()];
    await Promise.all([this.#grantor.giveLongGrants(), ...primaries.map((each) => each.askForLongGrant())]);
  }

  close(): void {
    this.#isClosed = true;
    for (const primary of this.#primaries.values()) primary.close();
  }

  #becomePrimary(project: string, saved: SavedPrimary): void {
    const primary = new Primary(project, saved, { ...this.#ports, onChange: () => this.#save() });
    this.#primaries.set(project, primary);
  }

  #save(): void {
    const pairs = this.saved;
    const text = JSON.stringify(pairs);
    if (text === this.#savedText || this.#isClosed) return;
    this.#ports.save(pairs);
    this.#savedText = text;
  }
}
