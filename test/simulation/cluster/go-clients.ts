/**
 * Clients with short deadlines and the retry rules of etcd's Go client (retry.go and retry_interceptor.go in go.etcd.io/etcd/client/v3).
 * Their key requests go to the hosts' real gRPC servers in turn. Each client's clock has its own rate, so a deadline can pass on
 * the server while the client still has time to repeat the request.
 */
import { Instant } from "../../../src/base/ids.ts";
import type { Clock } from "../../../src/base/ports.ts";
import { sleep } from "../../../src/base/sleep.ts";
import { type KvClient, KvError } from "../../../src/store/state/kv.ts";
import { GrpcCode } from "../../../src/store/state/wire/grpc-code.ts";
import * as wire from "../../../src/store/state/wire/messages.ts";
import type { Codec, Init } from "../../../src/store/state/wire/protobuf.ts";
import { type GrpcStatus, kvErrorOfStatus } from "../../../src/store/state/wire/status.ts";
import type { SeededRandom } from "../../support/random.ts";
import { GrpcAttempt } from "./grpc-attempt.ts";
import type { Host } from "./host.ts";
import type { Turns } from "./turns.ts";

/** By client number, relative to the servers' clocks. */
const clockRates = [0.7, 0.9, 0.99, 1, 1.1];
const timeoutsMs = [2, 80] as const;
/** The Go client's default. It waits only after it has tried a quorum of its endpoints. */
const backoffMs = 25;

export interface GoClientsModules {
  readonly turns: Turns;
  readonly clock: Clock;
  readonly random: SeededRandom;
  readonly hosts: readonly Host[];
}

export class GoClients {
  readonly counts = { grpcAttempts: 0, repeatedReads: 0, repeatedWrites: 0 };
  readonly #modules: GoClientsModules;
  /** A watcher reconnects when it is given another object, so each client keeps its own for as long as `direct` is the same. */
  readonly #clients = new Map<number, { direct: KvClient; kv: KvClient }>();

  constructor(modules: GoClientsModules) {
    this.#modules = modules;
  }

  /** Watches, leases and compactions still use `direct`. */
  kvOf(client: number, direct: KvClient): KvClient {
    const known = this.#clients.get(client);
    if (known?.direct === direct) return known.kv;
    const clockRate = clockRates[client % clockRates.length]!;
    const method =
      <Request, Response>(name: string, request: Codec<Request>, response: Codec<Response>) =>
      async (fields: Init<Request>): Promise<Response> =>
        response.decode(await this.#call(name, request.encode(fields), clockRate));
    const kv = Object.setPrototypeOf(
      {
        range: method("Range", wire.RangeRequest, wire.RangeResponse),
        put: method("Put", wire.PutRequest, wire.PutResponse),
        deleteRange: method("DeleteRange", wire.DeleteRangeRequest, wire.DeleteRangeResponse),
        txn: method("Txn", wire.TxnRequest, wire.TxnResponse),
      },
      direct,
    ) as KvClient;
    this.#clients.set(client, { direct, kv });
    return kv;
  }

  async #call(method: string, message: Uint8Array, clockRate: number): Promise<Uint8Array> {
    const { turns, clock, random, hosts } = this.#modules;
    const path = `/etcdserverpb.KV/${method}`;
    const isRead = method === "Range";
    const deadline = Instant(clock.now() + random.between(...timeoutsMs) / clockRate);
    const quorum = Math.floor(hosts.length / 2) + 1;
    const firstEndpoint = random.below(hosts.length);
    for (let attempts = 0; ; attempts++) {
      if (attempts > 0 && attempts % quorum === 0) await sleep(clock, backoffMs);
      if (clock.now() >= deadline) throw new KvError("kv.timeout");
      const ready = hosts.flatMap(({ life }) => (life?.kv ? [life] : []));
      const life = ready[(firstEndpoint + attempts) % ready.length];
      if (!life) throw new KvError("kv.unavailable");
      this.counts.grpcAttempts++;
      if (attempts > 0) this.counts[isRead ? "repeatedReads" : "repeatedWrites"]++;
      const timeoutMs = (deadline - clock.now()) * clockRate;
      const attempt = new GrpcAttempt({ path, message, timeoutMs }, { life, turns, random });
      const timer = clock.at(deadline, () => attempt.expire());
      const result = await attempt.result;
      timer.cancel();
      attempt.close();
      if (result.type === "response") return result.message;
      if (result.type === "status" && !isRepeated(result.status, isRead))
        throw kvErrorOfStatus(result.status);
    }
  }
}

/** Applies while the client's own deadline has not passed. */
function isRepeated({ code, message }: GrpcStatus, isRead: boolean): boolean {
  if (code === GrpcCode.DEADLINE_EXCEEDED || code === GrpcCode.CANCELED) return true;
  if (code !== GrpcCode.UNAVAILABLE) return false;
  return isRead || ["there is no address available", "there is no connection available"].includes(message);
}
