/** Records operations, and runs their procedures while this agent leads. The rules are in DESIGN.md. */
import { type Backoff, backoffMs } from "../../../../base/backoff.ts";
import { AgentError, messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { sleep } from "../../../../base/sleep.ts";
import { type RecordWrite, recordIn, type Versioned } from "../../../../cluster/records/core/record.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { type Registry, recordsPrefix } from "../../../../units/core/registry.ts";
import { remove } from "../../../../units/core/registry-writes.ts";
import {
  expiredOperations,
  type Intent,
  isActive,
  isOperation,
  type Operation,
  type OperationKind,
  type OperationSummary,
  operationKey,
  operationKeyPrefix,
  operationLimits,
  staleReason,
} from "../core/records.ts";
import { Changes, type Check } from "./changes.ts";

export interface RunnerModules {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Aborts when this agent stops leading. */
  readonly signal: AbortSignal;
  readonly registry: Registry;
  readonly storeId: string;
  /** One transaction that compares the leadership, and works on a full disk. */
  change<Result>(decide: (write: RecordWrite) => Result): Promise<Result>;
}

/** What a procedure works with. */
export interface RunningOperation<Request = unknown, Result = unknown> {
  /** As it is stored now. */
  readonly record: Operation<Request, Result>;
  /** Aborts when the operation is cancelled, or this agent stops leading. */
  readonly signal: AbortSignal;
  /** Why its request may no longer be what the user wants. See `runsWhenStale`. */
  readonly stale: string | null;
  /** The record comes from a store snapshot, so the hosts may be further than it says. */
  readonly isFromSnapshot: boolean;
  /** Tells the clients what it does now. */
  show(step: string, bytes?: number | null): void;
  /** Adds changes of the result and lines of the log to `write`, at most once per write. Throws if the operation has ended. */
  save(write: RecordWrite, changes: Partial<Result>, ...lines: string[]): void;
  /** `save` in a transaction of its own. */
  update(changes: Partial<Result>, ...lines: string[]): Promise<void>;
  /** Resolves with the first truthy result of `check`. Rejects when `signal` aborts. */
  until<Value>(check: Check<Value>): Promise<Value>;
  /** Like `until`, but goes on after a cancellation. */
  untilDone<Value>(check: Check<Value>): Promise<Value>;
}

/** For an operation that the leader begins by itself: a failure does not end it, and the procedure runs again after a pause. */
export interface RetryRule {
  readonly pauses: Backoff;
  /** `blocked`: other work has to end first. `obsolete`: the operation is cancelled. */
  need(operation: Operation): "due" | "blocked" | "obsolete";
}

export interface HandlerOptions {
  readonly retry?: RetryRule;
  /** The procedure has something to finish or undo then, and fails by itself. Otherwise a stale operation fails without it. */
  readonly runsWhenStale?: boolean;
}

interface Handler extends HandlerOptions {
  readonly procedure: (operation: RunningOperation) => Promise<void>;
}

type Progress = Pick<OperationSummary, "step" | "bytes">;

interface Run {
  readonly abort: AbortController;
  progress?: Progress;
  /** Of the last attempt, under a RetryRule. */
  problem?: string;
}

const retryMs = 1000;

export class OperationRunner {
  readonly changes: Changes;
  readonly #modules: RunnerModules;
  readonly #handlers = new Map<OperationKind, Handler>();
  readonly #records = new Map<number, Operation>();
  /** The unfinished ones. Every standby looks for its own several times a second. */
  #active: readonly Operation[] = [];
  readonly #runs = new Map<number, Run>();
  #lastId = 0;
  /** Lower IDs are those of earlier leaders. */
  #firstOwnId = Number.POSITIVE_INFINITY;
  #isStarted = false;

  constructor(modules: RunnerModules) {
    this.#modules = modules;
    this.changes = new Changes(modules.clock, modules.signal);
    this.recordsChanged(modules.registry.records.keys());
    modules.signal.addEventListener("abort", () => {
      for (const { abort } of this.#runs.values()) abort.abort(conflict("the leader changed"));
    });
  }

  /** Call it once the hosts have reported to this leader. */
  start(): void {
    this.#isStarted = true;
    this.#reconcile();
  }

  handle<Request, Result>(
    kind: OperationKind,
    procedure: (operation: RunningOperation<Request, Result>) => Promise<void>,
    options: HandlerOptions = {},
  ): void {
    this.#handlers.set(kind, { ...options, procedure: procedure as Handler["procedure"] });
    this.#reconcile();
  }

  recordsChanged(keys: Iterable<string>): void {
    const own = [...keys].filter((key) => key.startsWith(operationKeyPrefix));
    for (const key of own) {
      const id = Number(key.slice(operationKeyPrefix.length));
      const { value } = recordIn<Operation>(this.#modules.registry.records, key);
      if (Number.isSafeInteger(id)) this.#lastId = Math.max(this.#lastId, id);
      if (isOperation(value, key)) this.#records.set(id, value);
      else this.#records.delete(id);
    }
    if (own.length > 0) {
      this.#active = this.all().filter(isActive);
      this.#reconcile();
    }
    this.changes.notify();
  }

  /** Oldest first. */
  all(): Operation[] {
    return [...this.#records.values()].sort((a, b) => a.id - b.id);
  }

  /** The unfinished operations of these kinds, oldest first. */
  active<Request, Result>(...kinds: readonly OperationKind[]): Operation<Request, Result>[] {
    return this.#active.filter(({ kind }) => kinds.includes(kind)) as Operation<Request, Result>[];
  }

  /** The unfinished operations that hold one of these services. */
  holding(services: readonly string[]): Operation[] {
    return [...this.#records.values()].filter(
      (each) => isActive(each) && each.holds?.some((name) => services.includes(name)),
    );
  }

  find(id: number): Operation | undefined {
    return this.#records.get(id);
  }

  progressOf(operation: Operation): Progress {
    return (isActive(operation) && this.#runs.get(operation.id)?.progress) || { step: null, bytes: null };
  }

  /** Why the last attempt of an operation with a RetryRule has failed. */
  lastProblemOf(operation: Operation): string | null {
    return this.#runs.get(operation.id)?.problem ?? null;
  }

  /** Returns the ID. The procedure starts once `write` has taken effect. */
  begin<Request, Result>(write: RecordWrite, intent: Intent<Request, Result>): number {
    const { clock, storeId } = this.#modules;
    if (this.#runs.size >= (intent.grant ? operationLimits.runningForDeployers : operationLimits.running))
      throw conflict(`${this.#runs.size} operations are running; see agent operation list`);
    const id = ++this.#lastId;
    this.#firstOwnId = Math.min(this.#firstOwnId, id);
    this.put(write, {
      format: 1,
      id,
      ...intent,
      subject: shortened(intent.subject),
      state: "running",
      startedAt: Math.floor(clock.wallMs()),
      finishedAt: null,
      problem: null,
      log: [],
      storeId,
    });
    return id;
  }

  put(write: RecordWrite, operation: Operation): void {
    write.set(this.#stored(operation.id), operation);
  }

  /** Its procedure can save nothing afterwards. */
  end(write: RecordWrite, operation: Operation, state: Operation["state"], problem: string | null): void {
    const finishedAt = Math.floor(this.#modules.clock.wallMs());
    this.put(write, { ...operation, state, finishedAt, problem: problem && shortened(problem) });
  }

  cancel(id: number): Promise<void> {
    return this.#modules.change((write) => this.put(write, { ...this.#unfinished(id), state: "cancelling" }));
  }

  #stored(id: number): Versioned<Operation> {
    return recordIn(this.#modules.registry.records, operationKey(id));
  }

  #unfinished(id: number): Operation {
    const operation = this.find(id);
    if (operation && isActive(operation)) return operation;
    throw conflict(`operation ${id} has already ended; see agent operation status ${id}`);
  }

  #reconcile(): void {
    if (!this.#isStarted || this.#modules.signal.aborted) return;
    for (const operation of this.#records.values()) {
      const { id, kind } = operation;
      if (!isActive(operation) || !this.#handlers.has(kind) || this.#runs.has(id)) continue;
      const run: Run = { abort: new AbortController() };
      this.#runs.set(id, run);
      // Not while the registry's listeners are still being called.
      queueMicrotask(() => void this.#run(operation, run).finally(() => this.#runs.delete(id)));
    }
    for (const [id, { abort }] of this.#runs)
      if (this.find(id)?.state !== "running") abort.abort(conflict("the operation was cancelled"));
  }

  async #run(operation: Operation, run: Run): Promise<void> {
    const { clock, logger, signal, storeId } = this.#modules;
    const { id, kind } = operation;
    const reason = id < this.#firstOwnId && staleReason(operation, storeId, clock.wallMs());
    const stale = reason ? `${reason}; run the command again if it is still needed` : null;
    const { runsWhenStale } = this.#handlers.get(kind)!;
    let outcome: { error: unknown } | null = stale && !runsWhenStale ? { error: conflict(stale) } : null;
    while (!signal.aborted && isActive(this.find(id) ?? { state: "cancelled" })) {
      try {
        outcome ??= await this.#attempt(this.#handleOf(operation, run, stale), run);
        if (!signal.aborted) await this.#finish(id, outcome.error, run);
        return;
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof AgentError)) throw error;
        logger.warn({ operation: id, kind, problem: error.message }, "failed to store a step; retrying");
        await sleep(clock, retryMs, signal);
      }
    }
  }

  /** `error` is null after a success. Rejects if the store has failed, which says nothing about the operation. */
  async #attempt(operation: RunningOperation, run: Run): Promise<{ error: unknown }> {
    try {
      await this.#perform(operation, run);
      return { error: null };
    } catch (error) {
      if (isStoreFailure(error)) throw error;
      // A damaged record must not stop every leader in turn.
      if (!(error instanceof AgentError || operation.signal.aborted))
        this.#modules.logger.error(
          { error, operation: operation.record.id },
          "operation failed unexpectedly",
        );
      return { error };
    }
  }

  /** Runs the procedure once, or as often as its RetryRule says. */
  async #perform(operation: RunningOperation, run: Run): Promise<void> {
    const { clock, change } = this.#modules;
    const { procedure, retry } = this.#handlers.get(operation.record.kind)!;
    if (!retry) return procedure(operation);
    for (let count = 1; ; count++) {
      try {
        return await procedure(operation);
      } catch (error) {
        if (!(error instanceof ServiceError) || operation.signal.aborted) throw error;
        run.problem = error.message;
        operation.show(error.message);
      }
      const retryAt = clock.now() + backoffMs(retry.pauses, count);
      const need = await operation.until(() => {
        const present = retry.need(operation.record);
        const waits = present === "blocked" || (present === "due" && clock.now() < retryAt);
        return !waits && present;
      });
      if (need === "obsolete")
        return change((write) => this.end(write, operation.record, "cancelled", "it is no longer needed"));
    }
  }

  #finish(id: number, error: unknown, { abort }: Run): Promise<void> {
    return this.#modules.change((write) => {
      const operation = this.find(id);
      if (!operation || !isActive(operation)) return;
      const failure = operation.state === "cancelling" ? "cancelled" : "failed";
      const problem = error === null || error === abort.signal.reason ? null : messageOf(error);
      this.end(write, operation, error === null ? "succeeded" : failure, problem);
      const expired = expiredOperations(this.all()).map((each) => recordsPrefix + operationKey(each.id));
      write.add(expired.slice(-operationLimits.finished).map(remove));
    });
  }

  #handleOf(first: Operation, run: Run, stale: string | null): RunningOperation {
    const { signal } = run.abort;
    const current = (): Operation => this.find(first.id) ?? first;
    const save: RunningOperation["save"] = (write, changes, ...lines) => {
      const operation = this.#unfinished(first.id);
      const log = [...operation.log, ...lines.map(shortened)].slice(0, operationLimits.logLines);
      this.put(write, { ...operation, result: { ...(operation.result as object), ...changes }, log });
    };
    return {
      get record() {
        return current();
      },
      signal,
      stale,
      isFromSnapshot: first.storeId !== this.#modules.storeId,
      show: (step, bytes = null) => {
        if (run.progress?.step === step && run.progress.bytes === bytes) return;
        run.progress = { step, bytes };
        this.changes.notify();
      },
      save,
      update: (...args) => this.#modules.change((write) => save(write, ...args)),
      until: (check) =>
        this.changes.until(() => {
          signal.throwIfAborted();
          return check();
        }),
      untilDone: (check) => this.changes.until(check),
    };
  }
}

function isStoreFailure(error: unknown): boolean {
  if (!(error instanceof AgentError) || error instanceof ServiceError) return false;
  return error.code.startsWith("kv.") && error.code !== "kv.request-too-large";
}

function shortened(text: string): string {
  return text.slice(0, operationLimits.textLength);
}
