/** The server on loopback addresses, with mock resolvers on the same port of other loopback addresses. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import packet from "dns-packet";
import { test } from "tap";
import { MemberIndex } from "../../../../../src/apps/spec/model/membership.ts";
import { allowedDomainsKey } from "../../../../../src/apps/traffic/dns/core/skydns-policy.ts";
import { forwardLimits } from "../../../../../src/apps/traffic/dns/shell/forwarder.ts";
import { tcpLimits } from "../../../../../src/apps/traffic/dns/shell/listener.ts";
import { DnsServer } from "../../../../../src/apps/traffic/dns/shell/server.ts";
import { firstFrame, framed } from "../../../../../src/apps/traffic/dns/shell/wire.ts";
import { utf8 } from "../../../../../src/base/bytes.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock as clock } from "../../../../../src/host/clock.ts";
import { MemoryKv } from "../../../../support/memory-kv.ts";
import { testDirectory } from "../../../../support/test-directory.ts";
import { until } from "../../../../support/until.ts";
import { service, web } from "./sample.ts";

const gateway = "127.21.1.1";
const [mock, otherMock] = ["127.22.0.1", "127.22.0.2"];
const replica = "127.21.1.2";

async function udpSocket(t, address: string, port = 0) {
  const socket = createSocket("udp4").bind(port, address);
  await once(socket, "listening");
  t.teardown(() => socket.close());
  return socket;
}

function queryOf(name: string, type = "A", more = {}): Buffer {
  return packet.encode({
    type: "query",
    id: 7,
    flags: packet.RECURSION_DESIRED,
    questions: [{ name, type }],
    ...more,
  });
}

function upstreamResponse(query: Buffer, data = "192.0.2.7"): Buffer {
  const { id, questions } = packet.decode(query);
  return packet.encode({
    type: "response",
    id,
    questions,
    answers: [{ name: questions[0].name, type: "A", data }],
  });
}

/** The mock resolver receives queries, and responds only if the test makes it. */
async function worldOf(t, services = [web]) {
  const upstream = await udpSocket(t, mock);
  const { port } = upstream.address();
  const stateDirectory = testDirectory(t);
  const resolverFile = join(stateDirectory, "resolv.conf");
  const listeners = [];
  const directory = {
    services: new Map(services.map((each) => [each.name, each])),
    revision: 1,
    members: new MemberIndex(),
    onMembersChange: () => {},
    onChange: (listener) => listeners.push(listener),
  };
  const world = {
    upstream,
    port,
    gateway,
    peers: [],
    warnings: [],
    kv: new MemoryKv(),
    change: (before, after) => listeners.map((listener) => listener([{ before, after }])),
    resolvers: (...addresses) =>
      writeFileSync(
        resolverFile,
        `${addresses.map((each) => `nameserver ${each}\n`).join("")}options timeout:2\n`,
      ),
    async start(modules = {}) {
      const server = new DnsServer(
        { stateDirectory, resolverFile, port },
        {
          ...{ directory, clock, kv: world.kv },
          logger: { ...silent, warn: (_fields, message) => world.warnings.push(message) },
          machines: async () => [{ name: "host1", address: "192.0.2.1" }],
          place: () => ({ gateway: world.gateway, networks: ["127.21.0.0/16"] }),
          peers: () => world.peers,
          isBalancing: () => true,
          ...modules,
        },
      );
      t.teardown(() => server.close());
      await server.start();
      return server;
    },
    async udp(query: Buffer, from = replica) {
      const socket = await udpSocket(t, from);
      socket.send(query, port, world.gateway);
      return packet.decode((await once(socket, "message", { signal: AbortSignal.timeout(10_000) }))[0]);
    },
    /** Sends all queries at once, and reads until the server closes the connection. */
    async tcp(queries: Buffer[], localAddress = replica) {
      const socket = connect({ host: world.gateway, port, localAddress }).end(
        Buffer.concat(queries.map(framed)),
      );
      let stream = Buffer.concat(await socket.toArray().catch(() => []));
      const responses = [];
      for (let frame = firstFrame(stream); frame; frame = firstFrame(stream)) {
        responses.push(packet.decode(frame));
        stream = stream.subarray(frame.length + 2);
      }
      return responses;
    },
    lookup: async (name: string) => {
      const { rcode, answers } = await world.udp(queryOf(name));
      return answers.map(({ data }) => data).join(" ") || rcode;
    },
  };
  world.resolvers(mock);
  return world;
}

test("responses over UDP and TCP", async (t) => {
  const addresses = Array.from({ length: 50 }, (_, at) => [at, [`10.1.1.${at}`]]);
  const world = await worldOf(t, [web, service("big", "241.0.0.2", Object.fromEntries(addresses))]);
  const server = await world.start();
  for (const id of [1, 2])
    t.match(await world.udp(queryOf("WeB.Argosy.internal", "A", { id })), {
      id,
      flag_aa: true,
      questions: [{ name: "WeB.Argosy.internal" }],
      answers: [{ data: "241.0.0.1" }],
    });
  t.not(
    await world.lookup("replicas.web.argosy.internal"),
    await world.lookup("replicas.web.argosy.internal"),
  );
  t.equal(await world.lookup("host1.machines.argosy.internal"), "192.0.2.1");

  const big = "replicas.big.argosy.internal";
  const edns = (ednsVersion: number) => ({
    additionals: [{ type: "OPT", name: ".", udpPayloadSize: 4096, ednsVersion }],
  });
  t.match(await world.udp(queryOf(big)), { flag_tc: true, answers: { length: 29 } });
  t.match(await world.udp(queryOf(big, "A", edns(0))), { flag_tc: false, answers: { length: 50 } });
  t.match(await world.udp(queryOf(big, "A", edns(1))), { additionals: [{ extendedRcode: 1 }] });
  const startedAt = clock.now();
  t.match(await world.tcp([queryOf(big, "SRV"), queryOf(big)]), [
    { answers: { length: 50 }, additionals: { length: 50 } },
    { answers: { length: 50 } },
  ]);
  t.ok(clock.now() - startedAt < tcpLimits.idleMs, "the server closes the connection after the client");

  const looping = Buffer.concat([queryOf(big).subarray(0, 12), Buffer.of(0xc0, 12, 0, 1, 0, 1)]);
  for (const query of [looping, Buffer.concat([queryOf(big), Buffer.alloc(9000)])])
    t.equal((await world.udp(query)).rcode, "FORMERR");

  const outsider = await udpSocket(t, "127.23.0.1");
  outsider.on("message", () => t.fail("a client outside the overlay got a response"));
  outsider.send(queryOf(big), world.port, gateway);
  t.same(await world.tcp([queryOf(big)], "127.23.0.1"), []);

  world.change(web, undefined);
  t.equal(await world.lookup("WeB.Argosy.internal"), "NXDOMAIN", "a change clears the cache");
  world.gateway = "127.21.2.1";
  t.same(await server.nameservers(), ["127.21.2.1"]);
  t.equal(await world.lookup("big.argosy.internal"), "241.0.0.2", "the server follows the subnet");
});

test("forwarding", async (t) => {
  const world = await worldOf(t);
  const working = await udpSocket(t, otherMock, world.port);
  const ports = new Set();
  working.on("message", (query, { port, address }) => {
    ports.add(port);
    const forged = upstreamResponse(query, "192.0.2.66");
    forged[0] ^= 1;
    for (const response of [forged, upstreamResponse(query)]) working.send(response, port, address);
  });
  const tcp = createServer((socket) =>
    socket.on("data", (data) => socket.end(framed(upstreamResponse(firstFrame(data), "192.0.2.8")))),
  );
  await once(tcp.listen(world.port, otherMock), "listening");
  t.teardown(() => tcp.close());
  const value = utf8.encode('{"host":"example.com"}');
  await world.kv.put({ key: utf8.encode("/skydns/local/skydns/alias"), value });
  world.resolvers(gateway, mock, otherMock);
  const server = await world.start();
  t.match(
    await world.udp(queryOf("example.com")),
    { id: 7, answers: [{ data: "192.0.2.7" }] },
    "the first resolver is silent",
  );
  t.match(await world.tcp([queryOf("example.com")]), [{ id: 7, answers: [{ data: "192.0.2.8" }] }]);
  t.equal(await world.lookup("alias.skydns.local"), "example.com 192.0.2.7");
  t.ok(ports.size > 1);
  for (const _ of ["resolved", "cached"]) await world.lookup("web.argosy.internal");
  t.same(server.queries, { local: 2, forwarded: 3, failed: 0, dropped: 0 });
});

test("a single-label name that systemd-resolved keeps searching for", async (t) => {
  const world = await worldOf(t);
  await udpSocket(t, "127.0.0.53", world.port);
  world.resolvers("127.0.0.53");
  await world.start();
  t.equal(await world.lookup("nosuch"), "NXDOMAIN");
  t.match(await world.udp(queryOf("web", "AAAA")), { rcode: "NOERROR", answers: { length: 0 } });
});

test("a dead resolver and a client that exceeds its limit", async (t) => {
  const world = await worldOf(t);
  await world.start();
  const flood = await udpSocket(t, replica);
  const rcodes = [];
  let sent = 0;
  flood.on("message", (response) => rcodes.push(packet.decode(response).rcode));
  world.upstream.on("message", (query, { port, address }) => {
    if (query.includes("works")) world.upstream.send(upstreamResponse(query), port, address);
  });
  await until("the limit is reached", () => {
    for (let i = 0; i < 16; i++) flood.send(queryOf(`${sent++}.example.com`), world.port, gateway);
    return rcodes.length > 0;
  });
  t.match(await world.udp(queryOf("works.example.com"), "127.21.1.3"), { rcode: "NOERROR" });
  await until("the waiting queries fail", () => rcodes.length > forwardLimits.perClient);
  t.same([...new Set(rcodes)], ["SERVFAIL"]);
});

test("a resolver that forwards back to the server", async (t) => {
  const world = await worldOf(t);
  const [relay, senders] = [await udpSocket(t, replica), new Map()];
  let received = 0;
  world.upstream.on("message", (query, sender) => {
    received++;
    senders.set(query.readUInt16BE(0), sender);
    relay.send(query, world.port, gateway);
  });
  relay.on("message", (response) => {
    const { port, address } = senders.get(response.readUInt16BE(0));
    world.upstream.send(response, port, address);
  });
  await world.start();
  t.equal((await world.udp(queryOf("example.com"), "127.21.1.3")).rcode, "SERVFAIL");
  await until("the loop is reported", () => world.warnings.length > 0);
  t.match(world.warnings, [/forwards queries back/]);
  const before = received;
  t.equal(await world.lookup("example.org"), "SERVFAIL");
  t.equal(received, before);
});

test("a start without a quorum", async (t) => {
  const world = await worldOf(t);
  const never = () => new Promise(() => {});
  const offline = {
    directory: { onMembersChange() {}, services: new Map(), revision: 0, onChange() {} },
    kv: { range: never },
    machines: () => Promise.reject(new Error("no leader")),
  };
  const names = ["web.argosy.internal", "db.skydns.local", "host1.machines.argosy.internal"];
  const lookups = () => Promise.all(names.map(world.lookup));
  const first = await world.start(offline);
  t.same(await lookups(), ["SERVFAIL", "SERVFAIL", "SERVFAIL"]);
  await first.close();
  const second = await world.start();
  await world.kv.put({
    key: utf8.encode("/skydns/local/skydns/db"),
    value: utf8.encode('{"host":"10.9.0.1"}'),
  });
  await until("the key is served", async () => (await world.lookup(names[1])) === "10.9.0.1");
  await second.close();
  await world.start(offline);
  t.same(await lookups(), ["241.0.0.1", "10.9.0.1", "192.0.2.1"]);
});

test("a port that is taken, and other hosts' servers", async (t) => {
  const world = await worldOf(t);
  const other = createSocket("udp4").bind(world.port, gateway);
  await once(other, "listening");
  const server = await world.start();
  t.same(await server.nameservers(), []);
  t.match(server.problem, /another program uses port/);
  t.equal(world.warnings.length, 1);
  other.close();
  world.peers = ["127.21.2.1", "127.21.3.1"];
  await udpSocket(t, world.peers[0], world.port);
  await world.start({ place: () => ({ gateway: world.peers[1], networks: ["127.21.0.0/16"] }) });
  await until(
    "the peer is listed",
    async () => (await server.nameservers()).join() === `${gateway},127.21.3.1`,
  );
  t.equal(server.problem, null);
});

test("a replica gets a second server although that host is slow to respond", async (t) => {
  const world = await worldOf(t);
  world.peers = ["127.21.2.1"];
  const slow = await udpSocket(t, world.peers[0], world.port);
  slow.once("message", (query, { port, address }) =>
    setTimeout(() => slow.send(upstreamResponse(query), port, address), 300),
  );
  t.same(await (await world.start()).nameservers(), [gateway, "127.21.2.1"]);
});

test("a public SkyDNS domain is served only while an admin allows it", async (t) => {
  const world = await worldOf(t);
  world.resolvers(mock);
  world.upstream.on("message", (query, { port, address }) =>
    world.upstream.send(upstreamResponse(query), port, address),
  );
  const put = (key, value) => world.kv.put({ key: utf8.encode(key), value: utf8.encode(value) });
  const resolvesTo = (address) =>
    until(`the name resolves to ${address}`, async () => (await world.lookup("api.example.com")) === address);
  await put("/skydns/com/example/api", '{"host":"10.6.6.6"}');
  await put("/skydns/config", '{"domain":"example.com"}');
  const secured = { searchDomains: () => [] };
  const first = await world.start(secured);
  await until("the domain is rejected", () => world.warnings.includes("ignoring SkyDNS key"));
  t.equal(await world.lookup("api.example.com"), "192.0.2.7");

  await put(allowedDomainsKey, "example.org, Example.com.");
  await resolvesTo("10.6.6.6");
  await first.close();
  const offline = await world.start({ ...secured, kv: { range: () => new Promise(() => {}) } });
  t.equal(await world.lookup("api.example.com"), "10.6.6.6", "also after a restart without a quorum");
  await offline.close();

  await world.start(secured);
  await world.kv.deleteRange({ key: utf8.encode(allowedDomainsKey) });
  await resolvesTo("192.0.2.7");
});
