/** The statuses of docs/reference/retries.md, as clients receive them from a server, a worker and the gateway. */
import { once } from "node:events";
import { constants } from "node:http2";
import { connect } from "node:net";
import { test } from "tap";
import { silent } from "../../../../src/base/ports.ts";
import { systemClock } from "../../../../src/host/clock.ts";
import { gateElsewhere } from "../../../../src/store/api/v3/gate.ts";
import { v3Methods } from "../../../../src/store/api/v3/methods.ts";
import { RemoteKv } from "../../../../src/store/client/remote-kv.ts";
import { KvError, NotProposedError } from "../../../../src/store/state/errors.ts";
import {
  AlarmAction,
  AlarmRequest,
  MemberAddRequest,
} from "../../../../src/store/state/wire/admin-messages.ts";
import { ProclaimRequest, ResignRequest } from "../../../../src/store/state/wire/concurrency-messages.ts";
import { GrpcCode } from "../../../../src/store/state/wire/grpc-code.ts";
import { grpcFrame } from "../../../../src/store/state/wire/grpc-frame.ts";
import { TxnRequest } from "../../../../src/store/state/wire/messages.ts";
import { serverBehind } from "../../../../src/store/state/wire/status.ts";
import { startCluster } from "../../../support/agents.ts";
import { until } from "../../../support/until.ts";
import { openGateway } from "./gateway/gateway-port.ts";
import { call, openPort, openSession } from "./port.ts";

const { UNKNOWN, UNAVAILABLE, CANCELED, DEADLINE_EXCEEDED, FAILED_PRECONDITION } = GrpcCode;
const put = "/etcdserverpb.KV/Put";
const range = "/etcdserverpb.KV/Range";
const key = Buffer.from("k");
const hang = () => new Promise(() => {});
const failWith = (error) => () => Promise.reject(error);

/** The API over a store whose every call is `handle`. */
function methodsOver(handle, gate = gateElsewhere) {
  const store = new Proxy({}, { get: (_, name) => (String(name).startsWith("start") ? undefined : handle) });
  return v3Methods({ kv: store, admin: store, gate });
}

const rejecting = (error) => ({
  admit() {
    throw error;
  },
});

async function statusOf(t, port, path, headers = {}, message = Buffer.alloc(0)) {
  return Number((await call(openSession(t, port), path, [grpcFrame(message)], headers)).status);
}

function remoteOf(t, ports, requestTimeoutMs = 60_000) {
  const endpoints = ports.map((port) => `127.0.0.1:${port}`);
  const remote = new RemoteKv({ endpoints, requestTimeoutMs }, { clock: systemClock, logger: silent });
  t.teardown(() => remote.close());
  return remote;
}

function openWorker(t, serverPort, requestTimeoutMs?) {
  const remote = remoteOf(t, [serverPort], requestTimeoutMs);
  return openPort(t, v3Methods({ kv: remote, admin: remote, gate: gateElsewhere }));
}

/** Every other unary RPC is a write, so a new one fails this test until it is classified. */
const reads =
  /\/(Range|LeaseTimeToLive|LeaseLeases|MemberList|Status|Defragment|Hash|HashKV|MoveLeader|AuthStatus|Authenticate|UserGet|UserList|RoleGet|RoleList|Leader)$/;
const writingRequests = {
  "/etcdserverpb.KV/Txn": TxnRequest.encode({
    failure: [{ request_txn: { success: [{ request_put: { key } }] } }],
  }),
  "/etcdserverpb.Maintenance/Alarm": AlarmRequest.encode({ action: AlarmAction.DEACTIVATE }),
  "/v3electionpb.Election/Proclaim": ProclaimRequest.encode({ leader: { key } }),
  "/v3electionpb.Election/Resign": ResignRequest.encode({ leader: { key } }),
};

test("every write with an open outcome ends with Unknown, and every read can be repeated", async (t) => {
  const methods = methodsOver(failWith(new KvError("kv.timeout")));
  const { port } = await openPort(t, methods);
  for (const [path, { kind }] of methods) {
    if (kind !== "unary" || path.includes("grpc.health")) continue;
    t.equal(
      await statusOf(t, port, path, {}, writingRequests[path]),
      reads.test(path) ? UNAVAILABLE : UNKNOWN,
      path,
    );
  }
  for (const path of ["/etcdserverpb.KV/Txn", "/etcdserverpb.Maintenance/Alarm"])
    t.equal(await statusOf(t, port, path), UNAVAILABLE, `${path} that only reads`);
});

test("the code says whether a write may have been proposed, also through a worker", async (t) => {
  const open = ["stopped", "canceled", "leader-changed", "unavailable", "timeout-leader-lost"];
  const rows = [
    ...open.map((name) => [new KvError(`kv.${name}`), UNKNOWN, UNKNOWN]),
    [new KvError("kv.no-leader"), UNAVAILABLE, UNAVAILABLE],
    // A worker cannot tell this status from that of an older server, or of etcd.
    [new NotProposedError("kv.timeout"), UNAVAILABLE, UNKNOWN],
  ];
  for (const [error, direct, relayed] of rows) {
    const server = await openPort(t, methodsOver(failWith(error)));
    const worker = await openWorker(t, server.port);
    t.equal(await statusOf(t, server.port, put), direct, error.code);
    t.equal(await statusOf(t, worker.port, put), relayed, `${error.code} through a worker`);
    await t.rejects(remoteOf(t, [server.port]).put({ key }), {
      mayStillApply: error.code !== "kv.no-leader",
    });
  }
});

test("a lock whose key may remain is not repeated, although its last request has not run", async (t) => {
  const entered = {
    header: { revision: 2 },
    responses: [{}, { response_range: { kvs: [{ create_revision: 1 }] } }],
  };
  const responses = [{ ID: 1n }, entered];
  const handle = async () =>
    responses.shift() ?? Promise.reject(new NotProposedError("kv.unavailable", serverBehind));
  const { port } = await openPort(t, methodsOver(handle));
  t.equal(await statusOf(t, port, "/v3lockpb.Lock/Lock", { "client-api-version": "3.7" }), UNKNOWN);
});

test("a deadline that passes on the server", async (t) => {
  const server = await openPort(t, methodsOver(hang));
  const worker = await openWorker(t, server.port);
  const gateway = await openGateway(t, Object.fromEntries(methodsOver(hang)));
  // Long enough for the request's body to arrive on a busy machine.
  const headers = { "grpc-timeout": "1S" };
  const post = async (name) => {
    const response = await fetch(`http://${gateway.endpoint}/v3/kv/${name}`, {
      method: "POST",
      headers,
      body: "{}",
    });
    return (await response.json()).code;
  };
  const through = (path, name) =>
    Promise.all([
      statusOf(t, server.port, path, headers),
      statusOf(t, worker.port, path, headers),
      post(name),
    ]);
  const [puts, ranges] = await Promise.all([through(put, "put"), through(range, "range")]);
  t.strictSame(puts, Array(3).fill(UNKNOWN));
  t.strictSame(ranges, Array(3).fill(DEADLINE_EXCEEDED));
});

test("a write whose deadline passes during authentication never starts", async (t) => {
  const admitted = Promise.withResolvers();
  const started = [];
  const handle = (request) => Promise.resolve(started.push(request));
  const { port } = await openPort(t, methodsOver(handle, { admit: () => admitted.promise }));
  t.equal(await statusOf(t, port, put, { "grpc-timeout": "50m" }), DEADLINE_EXCEEDED);
  admitted.resolve({ user: null, authRevision: 0 });
  await statusOf(t, port, "/grpc.health.v1.Health/Check");
  t.strictSame(started, []);
});

test("a server that stops ends its open writes before it closes their connections", async (t) => {
  let open = 0;
  const methods = methodsOver(() => {
    open++;
    return hang();
  });
  const server = await openPort(t, methods);
  const gateway = await openGateway(t, Object.fromEntries(methods));
  const status = statusOf(t, server.port, put);
  const response = fetch(`http://${gateway.endpoint}/v3/kv/put`, { method: "POST", body: "{}" });
  await until(() => open === 2);
  await Promise.all([server.listener.close(0), gateway.close()]);
  t.equal(await status, UNKNOWN);
  t.match(await (await response).json(), { code: UNKNOWN, message: /connection lost/ });
});

test("a worker says whether its server may have received the write", async (t) => {
  const server = await openPort(t, methodsOver(hang));
  const worker = await openWorker(t, server.port, 1000);
  t.equal(await statusOf(t, worker.port, put), UNKNOWN, "no response in time");
  await server.listener.close(0);
  const alone = await openWorker(t, server.port, 1000);
  t.equal(await statusOf(t, alone.port, put), UNAVAILABLE, "no connection");
});

test("each client gets the rejection after which it takes its next endpoint", async (t) => {
  const watch = "/etcdserverpb.Watch/Watch";
  const rangeStream = "/etcdserverpb.KV/RangeStream";
  const learner = await openPort(t, methodsOver(hang, rejecting(new KvError("kv.learner-unsupported"))));
  const behind = await openPort(t, methodsOver(hang, rejecting(new KvError("kv.unavailable", serverBehind))));
  const behindWorker = await openWorker(t, behind.port);
  for (const [name, { port }, path, version, code] of [
    ["learner", learner, put, undefined, UNAVAILABLE],
    ["learner", learner, put, "3.5", UNAVAILABLE],
    ["learner", learner, put, "3.6", FAILED_PRECONDITION],
    ["learner", learner, range, "3.10", FAILED_PRECONDITION],
    ["learner", learner, rangeStream, "4.0", FAILED_PRECONDITION],
    ["learner", learner, watch, "3.7", UNAVAILABLE],
    ["learner", learner, put, "unknown", UNAVAILABLE],
    ["behind", behind, put, undefined, UNAVAILABLE],
    ["behind", behind, put, "3.4", CANCELED],
    ["behind", behind, watch, "3.7", UNAVAILABLE],
    ["behind, through a worker", behindWorker, put, "3.7", CANCELED],
  ]) {
    const headers = version ? { "client-api-version": version, "user-agent": "grpc-go/1.83.2" } : {};
    t.equal(await statusOf(t, port, path, headers), code, `${name}: ${path} from ${version}`);
  }
  const voter = await openPort(
    t,
    methodsOver(async () => ({ header: { revision: 7 } })),
  );
  const response = await remoteOf(t, [learner.port, behind.port, voter.port]).put({ key });
  t.equal(response.header.revision, 7, "our own client");
});

test("a client that moves only when it cannot connect is disconnected, and loses its next connection", async (t) => {
  const { port } = await openPort(
    t,
    methodsOver(hang, rejecting(new KvError("kv.unavailable", serverBehind))),
  );
  const session = openSession(t, port);
  const goaway = once(session, "goaway");
  const connects = () =>
    new Promise((resolve) => {
      const socket = connect(port, "127.0.0.1").on("error", () => {});
      socket.on("data", () => resolve(Boolean(socket.destroy()))).on("close", () => resolve(false));
      socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    });
  const sentAt = performance.now();
  await t.rejects(call(session, put, [grpcFrame(key)], { "user-agent": "grpc-java-netty/1.70.0" }), {
    message: /REFUSED_STREAM/,
  });
  t.equal((await goaway)[0], constants.NGHTTP2_NO_ERROR);
  t.ok(
    !(await connects()) || performance.now() - sentAt >= 1000,
    "the next one is closed, unless it comes late",
  );
  t.ok(await connects(), "another client at that address connects");
});

test("a real learner, and a real server without a leader", async (t) => {
  const cluster = await startCluster(1, { "election-timeout": "500", "heartbeat-interval": "50" });
  t.teardown(() => cluster.close());
  const [voter] = cluster.agents;
  const learner = await cluster.newcomer("m2");
  const portOf = ({ endpoint }) => Number(endpoint.split(":")[1]);
  const add = MemberAddRequest.create({ peerURLs: [learner.peerUrl], isLearner: true });
  await voter.agent.server.admin.call("MemberAdd", add);
  await learner.start();
  await learner.agent.server.published;
  const request = Buffer.from("\n\x01k", "latin1");
  const send = (path, version) =>
    statusOf(t, portOf(learner), path, { "client-api-version": version }, request);
  t.strictSame([await send(put, "3.5"), await send(put, "3.7")], [UNAVAILABLE, FAILED_PRECONDITION]);
  t.strictSame([await send(range, "3.5"), await send(range, "3.7")], [UNAVAILABLE, FAILED_PRECONDITION]);

  await voter.stop();
  await until("it has lost the connection", () => learner.agent.server.transport.active().size === 0);
  await t.rejects(learner.agent.kv.put({ key }), { code: /^kv.timeout/, mayStillApply: false });
});
