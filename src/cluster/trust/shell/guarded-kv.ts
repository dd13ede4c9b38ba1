/** The store as the clients of a secured cluster see it: the records cannot be written, and a worker writes only what is its own. */

import { registryPrefix } from "../../../base/agent-keys.ts";
import { equalBytes, prefixEnd, utf8 } from "../../../base/bytes.ts";
import { LimitedLog } from "../../../base/limited-log.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { replyWith } from "../../../base/reply.ts";
import { parseNetworkConfig } from "../../../network/core/config.ts";
import { contains, intervalOf } from "../../../store/state/interval.ts";
import { type CallOptions, type Init, type KvClient, KvError } from "../../../store/state/kv.ts";
import { GrpcCode } from "../../../store/state/wire/grpc-code.ts";
import { TxnRequest, type TxnResponse } from "../../../store/state/wire/messages.ts";
import { kvErrorOfStatus } from "../../../store/state/wire/status.ts";
import { giveUpUnit, unchangedBelow } from "../../../units/core/registry-writes.ts";
import { hostNameOf } from "../core/identity.ts";
import { RateLimit } from "../core/rate-limit.ts";
import { type HostRecord, hostsMax, networkPrefix, trustPrefix } from "../core/records.ts";
import type { CallerKind } from "../core/roles.ts";
import { isLeaseOf, leaseTxnProblem, subnetsPrefix } from "../core/worker-writes.ts";
import type { RecordStore } from "./record-store.ts";

export interface GuardedKvModules {
  readonly kv: Required<KvClient>;
  readonly records: RecordStore;
  readonly kindOf: (user: string | null | undefined) => CallerKind | null;
  readonly clock: Clock;
  readonly logger: Logger;
}

type Txn = Init<TxnRequest>;

export function guardedKv(modules: GuardedKvModules): Required<KvClient> {
  const { kv, kindOf } = modules;
  const workers = new WorkerWrites(modules);
  const workerOf = (options?: CallOptions): string | null => {
    const user = options?.caller?.user;
    const name = hostNameOf(user);
    return name !== null && kindOf(user) === "worker" ? name : null;
  };
  return {
    range: (request, options) => kv.range(request, options),
    startRange: (request, options, reply) => kv.startRange(request, options, reply),
    encodedRangeStream: (request, options) => kv.encodedRangeStream(request, options),
    rangeStream: (request, options) => kv.rangeStream(request, options),
    put: (request, options) => (touchesRecords(request) ? reserved() : kv.put(request, options)),
    startPut: (request, options, reply) =>
      touchesRecords(request) ? replyWith(reply, reserved()) : kv.startPut(request, options, reply),
    deleteRange: (request, options) =>
      touchesRecords(request) ? reserved() : kv.deleteRange(request, options),
    startDeleteRange: (request, options, reply) =>
      touchesRecords(request) ? replyWith(reply, reserved()) : kv.startDeleteRange(request, options, reply),
    txn(request, options) {
      if (writes(request, touchesRecords)) return reserved();
      const worker = workerOf(options);
      return worker !== null && writes(request, () => true)
        ? workers.txn(worker, request)
        : kv.txn(request, options);
    },
    startTxn(request, options, reply) {
      if (workerOf(options) === null && !writes(request, touchesRecords))
        kv.startTxn(request, options, reply);
      else replyWith(reply, this.txn(request, options));
    },
    compact: (request, options) => kv.compact(request, options),
    leaseGrant(request, options) {
      const worker = workerOf(options);
      return worker === null ? kv.leaseGrant(request, options) : workers.grant(worker, request.TTL ?? 0);
    },
    leaseRevoke(request, options) {
      const worker = workerOf(options);
      const isForeign = worker !== null && !workers.owns(worker, request.ID ?? 0n);
      return isForeign
        ? Promise.reject(new KvError("auth.permission-denied"))
        : kv.leaseRevoke(request, options);
    },
    leaseKeepAlive: (request, options) => kv.leaseKeepAlive(request, options),
    leaseTimeToLive: (request, options) => kv.leaseTimeToLive(request, options),
    leaseLeases: (request, options) => kv.leaseLeases(request, options),
    memberList: (request, options) => kv.memberList(request, options),
    status: (request, options) => kv.status(request, options),
    openWatch: (sink, options) => kv.openWatch(sink, options),
  };
}

const recordsKey = utf8.encode(trustPrefix);

/** Even an admin's `del --prefix ""` would otherwise delete the CA and lock every host out. */
function touchesRecords({
  key,
  range_end: end,
}: {
  key?: Uint8Array | undefined;
  range_end?: Uint8Array | undefined;
}): boolean {
  if (key === undefined) return false;
  if (key[1] === recordsKey[1] && equalBytes(key.subarray(0, recordsKey.length), recordsKey)) return true;
  return end !== undefined && end.length > 0 && contains(intervalOf(key, end), trustPrefix);
}

function reserved(): Promise<never> {
  const message = `the keys under ${trustPrefix} hold the cluster's CA and hosts and cannot be changed directly; use a range that excludes them`;
  return Promise.reject(kvErrorOfStatus({ code: GrpcCode.PERMISSION_DENIED, message }));
}

function writes({ success = [], failure = [] }: Txn, matches: typeof touchesRecords): boolean {
  const isMatch = (operation: NonNullable<Txn["success"]>[number]): boolean => {
    const { request_put: put, request_delete_range: remove, request_txn: nested } = operation;
    return Boolean(
      (put && matches(put)) || (remove && matches(remove)) || (nested && writes(nested, matches)),
    );
  };
  return success.some(isMatch) || failure.some(isMatch);
}

const leaseSecondsMax = 86_400;
const rememberedLeasesMax = 16;

/** A worker has no write permission in the store. What it may write is checked here, and written as the cluster itself. */
class WorkerWrites {
  readonly #modules: GuardedKvModules;
  readonly #denials: LimitedLog;
  readonly #rate = new RateLimit({ windowMs: 60_000, perKey: 120, keysMax: hostsMax });
  readonly #granted = new Map<string, bigint[]>();

  constructor(modules: GuardedKvModules) {
    this.#modules = modules;
    this.#denials = new LimitedLog({ message: "denied a write by a worker", counter: "denials" }, modules);
  }

  owns(worker: string, lease: bigint): boolean {
    return this.#granted.get(worker)?.includes(lease) ?? false;
  }

  async grant(worker: string, seconds: number): ReturnType<KvClient["leaseGrant"]> {
    this.#limit(worker);
    const response = await this.#modules.kv.leaseGrant({ TTL: Math.min(seconds, leaseSecondsMax) });
    this.#granted.set(
      worker,
      [response.ID, ...(this.#granted.get(worker) ?? [])].slice(0, rememberedLeasesMax),
    );
    return response;
  }

  async txn(worker: string, request: Txn): Promise<TxnResponse> {
    const { kv, records } = this.#modules;
    const host = await records.get("hosts", worker, "local");
    if (host === undefined) throw new KvError("auth.permission-denied");
    if (isGivingUpOwnUnit(request, host)) return kv.txn(request);
    this.#limit(worker);
    const prefix = utf8.encode(subnetsPrefix);
    const leases = { key: prefix, range_end: prefixEnd(prefix) };
    const configKey = { key: utf8.encode(`${networkPrefix}/config`) };
    const { header, responses } = await kv.txn({
      success: [{ request_range: leases }, { request_range: configKey }],
    });
    const [held = [], [stored] = []] = responses.map(({ response_range }) => response_range?.kvs ?? []);
    const verdict = stored && parseNetworkConfig(utf8.decode(stored.value));
    // A foreign key on an application's lease would keep the application from renewing it.
    const current = held
      .filter(({ value }) => isLeaseOf(host.address, utf8.decode(value)))
      .map(({ lease }) => lease);
    const isOwn = (lease = 0n): boolean =>
      lease === 0n || current.includes(lease) || this.owns(worker, lease);
    const usesOwnLeases = (request.success ?? []).every(({ request_put }) => isOwn(request_put?.lease));
    const problem = !usesOwnLeases
      ? "it attaches a key to a lease that it did not grant"
      : leaseTxnProblem(request, {
          address: host.address,
          config: verdict?.ok ? verdict.config : null,
          leases: new Map(
            held.map(({ key, value }) => [utf8.decode(key).slice(subnetsPrefix.length), utf8.decode(value)]),
          ),
        });
    if (problem !== null) {
      this.#denials.warn({ host: worker, problem }, worker);
      throw new KvError("auth.permission-denied");
    }
    // If any lease changed after the check, the transaction fails, and the worker lists the leases and tries again.
    const unchanged = unchangedBelow(subnetsPrefix, header?.revision ?? 0);
    // A host that was removed after the check must not get its lease back.
    const isMember = {
      key: utf8.encode(`${trustPrefix}hosts/${worker}`),
      target: 0 /* VERSION */,
      result: 1 /* GREATER */,
      version: 0,
    };
    return kv.txn({ ...request, compare: [...(request.compare ?? []), unchanged, isMember] });
  }

  #limit(worker: string): void {
    if (!this.#rate.admit(worker, this.#modules.clock.now())) throw new KvError("kv.too-many-requests");
  }
}

/** A leaving worker releases the units that are assigned to it (units/shell/leaving.ts). */
function isGivingUpOwnUnit(request: Txn, { machineId }: HostRecord): boolean {
  const key = utf8.decode(request.compare?.[0]?.key ?? new Uint8Array());
  const unit = key.slice(`${registryPrefix}job/`.length, -"/target".length);
  return equalBytes(TxnRequest.encode(request), TxnRequest.encode(giveUpUnit(unit, machineId)));
}
