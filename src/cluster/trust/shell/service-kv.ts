/** Limits the leases and the writes of services with StoreAccess=. The store's own permissions confine them to their prefixes. */
import { randomInt } from "node:crypto";
import { prefixEnd, utf8 } from "../../../base/bytes.ts";
import type { Clock } from "../../../base/ports.ts";
import { replyWith } from "../../../base/reply.ts";
import { Allowance } from "../../../host/http2/allowance.ts";
import { type CallOptions, type Init, type KvClient, KvError } from "../../../store/state/kv.ts";
import { GrpcCode } from "../../../store/state/wire/grpc-code.ts";
import type { LeaseGrantRequest, PutRequest } from "../../../store/state/wire/messages.ts";
import { kvErrorOfStatus } from "../../../store/state/wire/status.ts";
import { serviceNameOf } from "../core/identity.ts";
import { serviceRecordsMax } from "../core/records.ts";
import { costOfPuts, leaseTagOf, putsOf, serviceLimits, servicePrefixOf } from "../core/service-access.ts";

interface Modules {
  /** Must be a plain object. */
  readonly kv: Required<KvClient>;
  readonly leases: () => Iterable<{ readonly id: bigint }>;
  readonly clock: Clock;
}

type Call<Request, Response> = (request: Request, options?: CallOptions) => Promise<Response>;

export function limitServices(modules: Modules): Required<KvClient> {
  const { kv } = modules;
  const limits = new ServiceLimits(modules);
  const serviceOf = (options?: CallOptions): string | null => serviceNameOf(options?.caller?.user);
  const checked =
    <Request, Response>(
      call: Call<Request, Response>,
      check: (service: string, request: Request) => Promise<void>,
    ): Call<Request, Response> =>
    (request, options) => {
      const service = serviceOf(options);
      if (service === null) return call(request, options);
      return check(service, request).then(() => call(request, options));
    };
  const ownLease = async (service: string, { ID = 0n }: { ID?: bigint | undefined }): Promise<void> =>
    assertOwnLease(service, ID);
  const put: KvClient["put"] = checked(kv.put, (service, request) => limits.admit(service, [request]));
  const txn: KvClient["txn"] = checked(kv.txn, (service, request) => limits.admit(service, putsOf(request)));
  return {
    ...kv,
    put,
    txn,
    startPut: (request, options, reply) =>
      serviceOf(options) ? replyWith(reply, put(request, options)) : kv.startPut(request, options, reply),
    startTxn: (request, options, reply) =>
      serviceOf(options) ? replyWith(reply, txn(request, options)) : kv.startTxn(request, options, reply),
    leaseGrant(request, options) {
      const service = serviceOf(options);
      return service ? limits.grant(service, request, options) : kv.leaseGrant(request, options);
    },
    leaseRevoke: checked(kv.leaseRevoke, ownLease),
    leaseKeepAlive: checked(kv.leaseKeepAlive, ownLease),
    leaseTimeToLive: checked(kv.leaseTimeToLive, ownLease),
    async memberList(request, options) {
      const response = await kv.memberList(request, options);
      if (serviceOf(options) === null) return response;
      // A client that discovers a learner may keep sending it requests that it rejects.
      return { ...response, members: response.members.filter(({ isLearner }) => !isLearner) };
    },
  };
}

function assertOwnLease(service: string, id: bigint): void {
  if (id >> 32n !== leaseTagOf(service)) throw new KvError("auth.permission-denied");
}

function overLimit(service: string, limit: string): KvError {
  return kvErrorOfStatus({
    code: GrpcCode.RESOURCE_EXHAUSTED,
    message: `the service ${service} may have at most ${limit} in the store; delete some first`,
  });
}

class ServiceLimits {
  readonly #modules: Modules;
  readonly #buckets = new Map<string, Allowance>();

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  async admit(service: string, puts: readonly Init<PutRequest>[]): Promise<void> {
    if (puts.length === 0) return;
    for (const { lease } of puts) if (lease) assertOwnLease(service, lease);
    // Charged first, so that the rate also limits the reads below.
    this.#charge(service, puts.length * serviceLimits.writeOverheadBytes);
    const key = utf8.encode(servicePrefixOf(service));
    const { kvs } = await this.#modules.kv.range({ key, range_end: prefixEnd(key), serializable: true });
    const { fits, bytes } = costOfPuts(kvs, puts);
    if (!fits) throw overLimit(service, `${serviceLimits.keys} keys and ${serviceLimits.bytes} bytes`);
    this.#charge(service, bytes);
  }

  async grant(
    service: string,
    { ID, TTL = 0 }: Init<LeaseGrantRequest>,
    { raw: _raw, ...options }: CallOptions = {},
  ): ReturnType<KvClient["leaseGrant"]> {
    const { kv, leases } = this.#modules;
    if (ID) assertOwnLease(service, ID);
    if (TTL > serviceLimits.leaseSeconds) throw new KvError("kv.lease-ttl-too-large");
    this.#charge(service, serviceLimits.writeOverheadBytes);
    const tag = leaseTagOf(service);
    if ([...leases()].filter(({ id }) => id >> 32n === tag).length >= serviceLimits.leases)
      throw overLimit(service, `${serviceLimits.leases} leases`);
    return kv.leaseGrant({ TTL, ID: ID || (tag << 32n) | BigInt(randomInt(2 ** 32)) }, options);
  }

  #charge(service: string, bytes: number): void {
    if (this.#buckets.size > serviceRecordsMax) this.#buckets.clear();
    const bucket = this.#buckets.get(service) ?? new Allowance(serviceLimits.writes);
    this.#buckets.set(service, bucket);
    if (!bucket.take(this.#modules.clock.now(), bytes)) throw new KvError("kv.too-many-requests");
  }
}
