/**
 * One kind of heavy call, one after the other for some seconds, or once. Prints one JSON line. Works against any etcd v3 server
 * on loopback, after `load-keys.ts` has filled it.
 *
 *   node test/bench/load-heavy.ts --endpoint 127.0.0.1:2379 --do range --seconds 3
 */
import { parseArgs } from "node:util";
import { HashKVRequest, SnapshotRequest } from "../../src/store/state/wire/admin-messages.ts";
import { grpcFrame } from "../../src/store/state/wire/grpc-frame.ts";
import {
  CompactionRequest,
  DeleteRangeRequest,
  LeaseGrantRequest,
  LeaseRevokeRequest,
  RangeRequest,
  RangeResponse,
  TxnRequest,
} from "../../src/store/state/wire/messages.ts";
import { LoadConnection } from "./http2-load-connection.ts";

const { values } = parseArgs({
  options: {
    endpoint: { type: "string", default: "127.0.0.1:2379" },
    do: { type: "string", default: "range" },
    seconds: { type: "string", default: "3" },
    /** Of a range, a delete, a lease. */
    keys: { type: "string", default: "100000" },
  },
});
const { hostname, port } = new URL(`http://${values.endpoint}`);
const [seconds, keys] = [Number(values.seconds), Number(values.keys)];
const all = { key: Buffer.from("/bench/keys/"), range_end: Buffer.from("/bench/keys0") };
const leaseId = 4711n;
/** What the connection sends in one frame. */
const perTxn = 40;

const kinds: Readonly<Record<string, () => Promise<void>>> = {
  range: () => repeat(() => call("KV/Range", RangeRequest.encode({ ...all, limit: keys }))),
  "hash-kv": () => repeat(() => call("Maintenance/HashKV", HashKVRequest.encode({}))),
  snapshot: () => repeat(() => drain("Maintenance/Snapshot", SnapshotRequest.encode({}))),
  compact: async () => {
    const answer = await call("KV/Range", RangeRequest.encode({ ...all, limit: 1 }));
    const revision = RangeResponse.decode(answer).header?.revision ?? 0;
    await call("KV/Compact", CompactionRequest.encode({ revision, physical: true }));
  },
  delete: async () => {
    await call(
      "KV/DeleteRange",
      DeleteRangeRequest.encode({ key: all.key, range_end: Buffer.from("/bench/keys/5") }),
    );
  },
  /** As many keys on one lease, then its end. */
  lease: async () => {
    await call("Lease/LeaseGrant", LeaseGrantRequest.encode({ ID: leaseId, TTL: 600 }));
    for (let from = 0; from < keys; from += perTxn) {
      const success = Array.from({ length: perTxn }, (_, i) => ({
        request_put: {
          key: Buffer.from(`/bench/lease/${from + i}`),
          value: Buffer.alloc(64),
          lease: leaseId,
        },
      }));
      await call("KV/Txn", TxnRequest.encode({ success }));
    }
  },
  revoke: async () => {
    await call("Lease/LeaseRevoke", LeaseRevokeRequest.encode({ ID: leaseId }));
  },
};
const kind = kinds[values.do];
if (!kind) throw new Error(`--do ${values.do}: there are ${Object.keys(kinds).join(", ")}`);
const opened = new Map<string, Promise<LoadConnection>>();
let calls = 0;
const startedMs = performance.now();
await kind();
console.log(JSON.stringify({ calls, ms: performance.now() - startedMs }));
for (const connection of opened.values()) (await connection).close();

async function repeat(work: () => Promise<unknown>): Promise<void> {
  do await work();
  while (performance.now() < startedMs + seconds * 1000);
}

function open(method: string): Promise<LoadConnection> {
  const path = `/etcdserverpb.${method}`;
  const connection = opened.get(path) ?? LoadConnection.open(hostname, Number(port), path);
  opened.set(path, connection);
  return connection;
}

async function call(method: string, request: Buffer): Promise<Buffer> {
  const connection = await open(method);
  calls++;
  return new Promise((resolve, reject) =>
    connection.call(grpcFrame(request), (ok, bytes) =>
      ok && bytes ? resolve(bytes) : reject(new Error(`${method} failed`)),
    ),
  );
}

/** Takes a server stream to its end. */
async function drain(method: string, request: Buffer): Promise<void> {
  const connection = await open(method);
  calls++;
  await new Promise<void>((resolve) => {
    connection.stream(`/etcdserverpb.${method}`, () => {}, resolve).write(grpcFrame(request));
  });
}
