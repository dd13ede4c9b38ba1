/**
 * Sends random binary requests as one role to a cluster made by `agent init`, and reports:
 * - `crash`: the server stopped.
 * - `changed`: a key that the role may not write differs afterwards.
 * - `read`: a response has the name or value of a key that the role may not read.
 * - `accepted`: a successful request names such keys. This covers counts and comparisons, which return no key.
 */

import { connect } from "node:http2";
import { setTimeout } from "node:timers/promises";
import { timelineHeadKey, timelinePrefix } from "../../src/apps/rollout/timeline/core/entries.ts";
import { prefixEnd } from "../../src/base/bytes.ts";
import { highestFormat } from "../../src/base/format.ts";
import { silent } from "../../src/base/ports.ts";
import { systemClock } from "../../src/host/clock.ts";
import { RemoteKv } from "../../src/store/client/remote-kv.ts";
import { grpcFrame } from "../../src/store/state/wire/grpc-frame.ts";
import * as wire from "../../src/store/state/wire/messages.ts";
import { recordsPrefix, registryKeys } from "../../src/units/core/registry.ts";
import { until } from "../support/until.ts";
import { clusterRpcs, keyRpcs, randomRequest } from "./grpc-requests.ts";

const bytesOf = (text) => Buffer.from(text, "latin1");
const textOf = (bytes) => Buffer.from(bytes).toString("latin1");
const prefix = (text) => [text, textOf(prefixEnd(bytesOf(text)))];
const last = "\u{100}";
const trust = prefix("/_argosy/trust/");
const clusterKeys = [prefix("/_coreos.com/fleet/"), prefix("/coreos.com/network/")];

/** The table of docs/guide/security.md, as intervals. No generated value is a subnet lease, so a worker may write nothing here. */
export const roles = {
  application: { read: [prefix("/shop/")], write: [prefix("/shop/")] },
  viewer: { read: clusterKeys, write: [] },
  operator: { read: clusterKeys, write: [] },
  deployer: { read: [], write: [] },
  metrics: { read: [], write: [] },
  worker: { read: [...clusterKeys, prefix("/skydns/")], write: [] },
  admin: {
    read: [["", last]],
    write: [
      ["", trust[0]],
      [trust[1], last],
    ],
  },
};

const seeds = [
  ...[
    "/shop/a",
    "/shop/b",
    "/shop/leased",
    "/shop",
    "/shop0",
    "/other/a",
    "/other/leased",
    "/skydns/a",
    "\0",
    "\xff",
  ],
  ...[
    "/_coreos.com/fleet/a",
    "/_coreos.com/fleet0",
    "/coreos.com/network/a",
    "/coreos.com/network/subnets/a",
  ],
];
const leases = { "/shop/leased": 100n, "/other/leased": 101n };
const names = [
  ...seeds.flatMap((key) => [key, `${key}/new`]),
  "",
  "/",
  "/shop/",
  `${trust[0]}ca/current`,
  `${trust[0]}new`,
];
const everything = { key: bytesOf("\0"), range_end: bytesOf("\0") };
const requestsPerCase = 40;
/** The agent would write these again, in the middle of the next case. */
const agentKeys = ["/coreos.com/network/config", registryKeys.format(), registryKeys.engineLeader()];

function covers(intervals, key, end = "") {
  const high = end === "" ? `${key}\0` : end === "\0" ? last : end;
  return high <= key || intervals.some(([from, to]) => from <= key && high <= to);
}

/** `cluster` is an `initializedCluster`. */
export async function roleFuzzer(t, role, cluster) {
  const { must, read, enter, address, socketOf, server } = cluster;
  const tls = await certificateOf(role, { must, read, enter });
  const session = connect(`https://${address(1)}:2379`, { ca: read("s1/tls/ca.pem"), ...tls });
  session.on("error", () => {});
  const root = new RemoteKv(
    { endpoints: [`unix://${socketOf("s1")}`], requestTimeoutMs: 30_000 },
    { clock: systemClock, logger: silent },
  );
  t.teardown(() => {
    session.destroy();
    root.close();
  });
  // The server completes its own record at its first check-in, and then raises the format.
  await until("s1 is up and has the highest format", async () => {
    const { hosts, cluster } = JSON.parse(await must("status -o json"));
    return hosts.some(({ state }) => state === "up") && cluster.format === highestFormat;
  });
  const may = roles[role];
  const own = names.filter((name) => covers(may.read, name));
  const counts = { requests: 0, accepted: 0, changes: 0 };
  await reset(root);

  async function run(random, findings) {
    const pools = {
      key: () => random.pick(random.chance(0.75) && own.length > 0 ? own : names),
      lease: () => random.pick([100n, 100n, 101n, 102n, 0n, -1n]),
    };
    const before = await revisions(root);
    const calls = Array.from({ length: requestsPerCase }, () => {
      const rpc = random.pick(role !== "admin" && random.chance(0.05) ? clusterRpcs : keyRpcs);
      const count = rpc.request === wire.WatchRequest ? 1 + random.below(3) : 1;
      return { rpc, sent: Array.from({ length: count }, () => randomRequest(random, rpc.request, pools)) };
    });
    const open = [];
    for (const { rpc, sent } of calls) {
      open.push(startCall(session, rpc, sent));
      if (!rpc.mayWait) await open.at(-1).ended;
    }
    if (session.destroyed) throw new Error("the server closed the connection");
    const after = await revisions(root);
    for (const key of new Set([...before.keys(), ...after.keys()])) {
      if (before.get(key) === after.get(key) || isTimelineKey(key)) continue;
      counts.changes++;
      if (!covers(may.write, key)) findings.push({ kind: "changed", detail: JSON.stringify(key) });
    }
    // This gives events to the watches that are still open.
    await reset(root);
    await startCall(session, keyRpcs[0], [Buffer.alloc(0)]).ended;
    for (const call of open) {
      call.stream.close();
      counts.requests++;
      if (call.isAccepted) counts.accepted++;
      const request = `${call.rpc.path} ${call.sent.map((bytes) => bytes.toString("hex"))}`;
      for (const [kind, key] of violations(call, may))
        findings.push({ kind, detail: `${JSON.stringify(key)} by ${request}` });
    }
  }

  /** Each case starts from the same keys and leases. No case can follow a crash. */
  async function runCase(random) {
    const findings = [];
    const done = run(random, findings);
    // A dying server fails the requests before its exit is seen.
    const survives = done.then(
      () => false,
      () => setTimeout(5000, false, { ref: false }),
    );
    if (await Promise.race([survives, server.exited]))
      return [...findings, { kind: "crash", detail: server.log.slice(-2000) }];
    await done;
    return findings;
  }
  return { runCase, counts };
}

async function certificateOf(role, { must, read, enter }) {
  if (role === "worker") return (await enter("w1", 2, await must("token create --role worker"))).tls;
  if (role === "application") {
    await must("credentials create shop --prefix /shop/");
    return { cert: read("shop/cert.pem"), key: read("shop/key.pem") };
  }
  await must(`credentials create eve-${role} --role ${role}${role === "deployer" ? " --project shop" : ""}`);
  const pem = read(`eve-${role}.credentials`);
  return { cert: pem, key: pem };
}

/** The agent writes these in the background, as a record of what `reset` has changed. */
function isTimelineKey(key) {
  return key.startsWith(timelinePrefix) || key === recordsPrefix + timelineHeadKey;
}

async function revisions(root) {
  const { kvs } = await root.range({ ...everything, keys_only: true });
  return new Map(kvs.map(({ key, mod_revision }) => [textOf(key), mod_revision]));
}

async function reset(root) {
  const { leases: granted, header } = await root.leaseLeases({});
  // A lease may expire meanwhile, and an unanswered lock may take another.
  for (const { ID } of granted) await root.leaseRevoke({ ID }).catch(unless("kv.lease-not-found"));
  for (const ID of Object.values(leases)) await root.leaseGrant({ ID, TTL: 3600 });
  const isGenerated = (key) => !covers([trust], key) && !agentKeys.includes(key);
  for (const key of (await revisions(root)).keys())
    if (isGenerated(key) && !seeds.includes(key)) await root.deleteRange({ key: bytesOf(key) });
  const put = (key, at) => ({ key: bytesOf(key), value: bytesOf(`<seed ${at}>`), lease: leases[key] });
  await root.txn({ success: seeds.map((key, at) => ({ request_put: put(key, at) })) });
  if (header.revision > 2000)
    await root
      .compact({ revision: header.revision - (header.revision % 1000) })
      .catch(unless("kv.compacted"));
}

const unless = (code) => (error) => {
  if (error.code !== code) throw error;
};

function startCall(session, rpc, sent) {
  const headers = {
    ":method": "POST",
    ":path": rpc.path,
    "content-type": "application/grpc",
    te: "trailers",
  };
  const stream = session.request(headers);
  const ended = new Promise((resolve) => stream.on("close", resolve).on("error", () => {}));
  const call = { rpc, sent, stream, ended, received: [], isAccepted: false };
  stream.on("data", (chunk) => call.received.push(chunk));
  stream.on("trailers", (trailers) => {
    call.isAccepted = trailers["grpc-status"] === "0";
  });
  stream.end(Buffer.concat(sent.map(grpcFrame)));
  return call;
}

function* violations({ rpc, sent, received, isAccepted }, may) {
  const bytes = Buffer.concat(received);
  const seen = [...textOf(bytes).matchAll(/<seed (\d+)>/g)].map(([, at]) => seeds[at]);
  for (let at = 0, end = 0; at + 5 <= bytes.length; at = end) {
    end = at + 5 + bytes.readUInt32BE(at + 1);
    if (end <= bytes.length) seen.push(...keysIn(rpc.response.decode(bytes.subarray(at + 5, end))));
  }
  for (const key of new Set(seen)) if (!covers(may.read, key)) yield ["read", key];
  if (!isAccepted || ![wire.RangeRequest, wire.TxnRequest].includes(rpc.request)) return;
  for (const { key, range_end } of readsIn(rpc.request.decode(sent[0])))
    if (!covers(may.read, textOf(key), textOf(range_end))) yield ["accepted", textOf(key)];
}

function keysIn(value) {
  if (typeof value !== "object" || value instanceof Uint8Array) return [];
  if ("mod_revision" in value) return [textOf(value.key)];
  return "grantedTTL" in value ? value.keys.map(textOf) : Object.values(value).flatMap(keysIn);
}

function readsIn(request) {
  if (request === undefined) return [];
  if (request.key) return [request];
  const operations = [...request.success, ...request.failure];
  return [
    ...request.compare,
    ...operations.flatMap((each) => readsIn(each.request_range ?? each.request_txn)),
  ];
}
