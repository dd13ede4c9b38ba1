/**
 * A store on a map with its entries numbered and its writes handed over when the test says so: what the tests of the state
 * machine drive. Batches stay open until `flush`, as in a member that collects the entries of one turn.
 */
import { Index } from "../../src/base/ids.ts";
import type { Steps } from "../../src/base/steps.ts";
import type { Command, CommandKind, CommandOf, CommandRequests } from "../../src/store/state/command.ts";
import type { StoreOptions } from "../../src/store/state/options.ts";
import type { StoreWrite } from "../../src/store/state/storage.ts";
import { type ApplyOutcome, Store } from "../../src/store/state/store.ts";
import { isWide } from "../../src/store/state/wide.ts";
import { MemoryRecords } from "./memory-records.ts";

export class StoreWorld {
  readonly records: MemoryRecords;
  readonly store: Store;
  /** What the next entries say that time it is. */
  wallMs = 0;
  #writes: StoreWrite[] = [];
  #nowMs = 0;

  constructor(options: Partial<StoreOptions> = {}, records: MemoryRecords = new MemoryRecords()) {
    this.records = records;
    this.store = new Store(options, { records });
  }

  apply<Kind extends CommandKind>(kind: Kind, request: CommandRequests[Kind]): ApplyOutcome<Kind> {
    const { index, command } = this.#next(kind, request);
    return this.store.apply(index, command, this.#writes);
  }

  /** The same in steps, if that is how a member would do it; else at once, in the first. */
  *applySteps<Kind extends CommandKind>(
    kind: Kind,
    request: CommandRequests[Kind],
  ): Steps<ApplyOutcome<CommandKind>> {
    const { index, command } = this.#next(kind, request);
    const any = command as unknown as Command;
    if (isWide(any)) return yield* this.store.applySteps(index, any, () => this.#writes);
    return this.store.apply(index, command, this.#writes);
  }

  /** Applies what must succeed. */
  done<Kind extends CommandKind>(
    kind: Kind,
    request: CommandRequests[Kind],
  ): NonNullable<ApplyOutcome<Kind>["response"]> {
    const outcome = this.apply(kind, request);
    if (outcome.error) throw outcome.error;
    return outcome.response as NonNullable<ApplyOutcome<Kind>["response"]>;
  }

  /** Hands the batch over. */
  flush(): void {
    this.records.write(this.#writes);
    this.#writes = [];
  }

  /** By default, so much time has passed since the last call that no delivery waits. */
  pump(budget = 1000, elapsedMs = 1000): boolean {
    this.#nowMs += elapsedMs;
    const more = this.store.pump(budget, this.#writes, this.#nowMs);
    this.flush();
    return more;
  }

  pumpAll(budget = 1000): void {
    while (this.pump(budget));
  }

  #next<Kind extends CommandKind>(
    kind: Kind,
    request: CommandRequests[Kind],
  ): { index: Index; command: CommandOf<Kind> } {
    const index = Index(this.store.appliedIndex + 1);
    const command = {
      kind,
      requestId: BigInt(index) + 0x5000n,
      wallMs: this.wallMs,
      request,
    } as CommandOf<Kind>;
    return { index, command };
  }

  /** A new store from the same rows, as after a restart. */
  restarted(options: Partial<StoreOptions> = {}): StoreWorld {
    this.flush();
    const world = new StoreWorld(options, this.records);
    world.store.load(this.records.rows());
    world.store.loaded(this.store.appliedIndex);
    return world;
  }

  /** Another member with the same state and rows of its own. */
  copied(options: Partial<StoreOptions> = {}): StoreWorld {
    this.flush();
    const records = new MemoryRecords();
    records.replace(this.records.rows());
    const world = new StoreWorld(options, records);
    world.store.load(records.rows());
    world.store.loaded(this.store.appliedIndex);
    return world;
  }

  /** Replaces the store's state by another one's rows, as a received snapshot does. */
  install(from: StoreWorld): void {
    this.flush();
    from.flush();
    this.store.reset();
    this.records.replace(from.records.rows());
    this.store.load(this.records.rows());
    this.store.loaded(from.store.appliedIndex);
  }
}
