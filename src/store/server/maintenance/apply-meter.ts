/** Counts what is applied, for the metrics (etcd.md section 16, rows 10, 20, 31 and 36). Fed by the state machine. */
import type { Histogram, HistogramFamily } from "../../../host/metrics/histogram.ts";
import type { Command, CommandKind } from "../../state/command.ts";
import type { LeaseGrantResponse, PutRequest, TxnRequest, TxnResponse } from "../../state/wire/messages.ts";
import { putBytes } from "../../state/wire/put-view.ts";
import type { Outcome } from "../replication/pending.ts";

/** What the state machine tells. */
export interface ApplyObserver {
  applied(command: Command, outcome: Outcome): void;
  /** All that was applied since the last call took this long together. */
  batch(seconds: number): void;
}

/** etcd's `warning-apply-duration`. */
const slowBatchSeconds = 0.1;

/** etcd's names, where it has them. */
const operationNames: Readonly<Partial<Record<CommandKind, string>>> = {
  put: "Put",
  "delete-range": "DeleteRange",
  txn: "Txn",
  compact: "Compaction",
  "lease-grant": "LeaseGrant",
  "lease-revoke": "LeaseRevoke",
  "lease-expire": "LeaseRevoke",
  "lease-checkpoint": "LeaseCheckpoint",
  alarm: "Alarm",
};

/** The commands of the current batch that belong in one histogram. */
interface Tally {
  readonly histogram: Histogram;
  count: number;
}

export class ApplyMeter implements ApplyObserver {
  puts = 0;
  putBytes = 0;
  deletes = 0;
  ranges = 0;
  txns = 0;
  leasesGranted = 0;
  leasesRevoked = 0;
  leasesExpired = 0;
  slowBatches = 0;
  readonly #seconds: HistogramFamily;
  readonly #leaseTtlSeconds: Histogram;
  readonly #histograms = new Map<CommandKind, { readonly ok: Tally; readonly failed: Tally }>();
  /** Those that the current batch has counted. */
  readonly #batch: Tally[] = [];

  constructor(modules: { applySeconds: HistogramFamily; leaseTtlSeconds: Histogram }) {
    this.#seconds = modules.applySeconds;
    this.#leaseTtlSeconds = modules.leaseTtlSeconds;
  }

  applied(command: Command, { response, error }: Outcome): void {
    const { ok, failed } = this.#histogramsOf(command.kind);
    const tally = error ? failed : ok;
    if (tally.count++ === 0) this.#batch.push(tally);
    if (error) return;
    switch (command.kind) {
      case "put":
        this.#put(command.request);
        return;
      case "delete-range":
        this.deletes++;
        return;
      case "txn":
        this.#txn(command.request, response as TxnResponse);
        return;
      case "lease-grant":
        this.leasesGranted++;
        this.#leaseTtlSeconds.observe((response as LeaseGrantResponse).TTL);
        return;
      case "lease-revoke":
        this.leasesRevoked++;
        return;
      case "lease-expire":
        this.leasesRevoked += command.request.IDs.length;
        this.leasesExpired += command.request.IDs.length;
        return;
      default:
    }
  }

  batch(seconds: number): void {
    const each = seconds / this.#batch.reduce((sum, { count }) => sum + count, 0);
    for (let tally = this.#batch.pop(); tally !== undefined; tally = this.#batch.pop()) {
      tally.histogram.observe(each, tally.count);
      tally.count = 0;
    }
    if (seconds > slowBatchSeconds) this.slowBatches++;
  }

  #put(request: PutRequest): void {
    this.puts++;
    this.putBytes += putBytes(request);
  }

  /** Counts the branch that was run, and what is nested in it. */
  #txn(request: TxnRequest, response: TxnResponse): void {
    this.txns++;
    const operations = response.succeeded ? request.success : request.failure;
    for (let i = 0; i < operations.length; i++) {
      const operation = operations[i]!;
      if (operation.request_put) this.#put(operation.request_put);
      else if (operation.request_delete_range) this.deletes++;
      else if (operation.request_range) this.ranges++;
      else if (operation.request_txn) {
        const nested = response.responses[i]?.response_txn;
        if (nested) this.#txn(operation.request_txn, nested);
      }
    }
  }

  #histogramsOf(kind: CommandKind): { readonly ok: Tally; readonly failed: Tally } {
    let histograms = this.#histograms.get(kind);
    if (histograms === undefined) {
      const name = operationNames[kind] ?? kind;
      const of = (success: string): Tally => ({
        histogram: this.#seconds.with("v3", name, success),
        count: 0,
      });
      histograms = { ok: of("true"), failed: of("false") };
      this.#histograms.set(kind, histograms);
    }
    return histograms;
  }
}
