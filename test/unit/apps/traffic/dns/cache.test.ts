import packet from "dns-packet";
import { test } from "tap";
import { cacheLimits, ForwardCache } from "../../../../../src/apps/traffic/dns/shell/cache.ts";
import { lifetimeOf } from "../../../../../src/apps/traffic/dns/shell/cache-wire.ts";
import { newQuery, parseQuery } from "../../../../../src/apps/traffic/dns/shell/wire.ts";

const name = "example.com";
const address = (ttl: number) => ({ name, type: "A", ttl, data: "192.0.2.7" });
const alias = { name, type: "CNAME", ttl: 20, data: "example.org" };
const soa = (ttl: number, minimum: number) => [
  { name: "com", type: "SOA", ttl, data: { mname: "a", rname: "b", minimum } },
];
const responseTo = (query, fields): Buffer =>
  packet.encode({ ...packet.decode(query.bytes), type: "response", ...fields });

function worldOf(fields: object | null, delayMs = 0) {
  const forward = async (query) => {
    world.sent++;
    world.now += delayMs;
    return fields && responseTo(query, fields);
  };
  const world = {
    now: 0,
    sent: 0,
    cache: new ForwardCache({ forwarder: { forward }, clock: { now: () => world.now } }),
    async lookup(name: string, id = 1, edns = {}) {
      const additionals = [{ type: "OPT", name: ".", ...edns }];
      const query = parseQuery(packet.encode({ id, questions: [{ name, type: "A" }], additionals }), false);
      const response = await world.cache.forward(query, "client");
      return response && packet.decode(response);
    },
  };
  return world;
}

test("how long a response may be cached", async (t) => {
  const query = newQuery(name, "A");
  for (const [what, fields, seconds] of [
    ["the lowest TTL", { answers: [alias, address(60)] }, 20],
    ["a long TTL", { answers: [address(86_400)] }, 300],
    ["an invalid TTL", { answers: [address(2 ** 31)] }, 0],
    ["truncated", { flags: packet.TRUNCATED_RESPONSE, answers: [address(60)] }, 0],
    ["NXDOMAIN", { flags: 3, authorities: soa(60, 7) }, 7],
    ["no data", { authorities: soa(8, 60) }, 8],
    ["a long negative TTL", { authorities: soa(900, 900) }, 30],
    ["NXDOMAIN without SOA", { flags: 3 }, 0],
    ["an alias without data or SOA", { answers: [alias] }, 0],
    ["an error", { flags: 4, authorities: soa(60, 60) }, 0],
  ])
    t.equal(lifetimeOf(query, responseTo(query, fields)), seconds, what);
  const whole = responseTo(query, { answers: [address(60)], authorities: soa(60, 60) });
  const parts = Array.from(whole, (_, end) => whole.subarray(0, end)).slice(12);
  t.ok(
    parts.every((part) => lifetimeOf(query, part) === 0),
    "an incomplete message",
  );
});

test("a cached response ages, and fits the query", async (t) => {
  const world = worldOf({ answers: [address(60)] });
  await world.lookup(name);
  world.now = 59_000;
  const cookie = { options: [{ code: 10, data: Buffer.alloc(8) }] };
  t.match(await world.lookup("Example.COM", 2, cookie), {
    id: 2,
    questions: [{ name: "Example.COM" }],
    answers: [{ ttl: 1 }],
  });
  t.equal(world.sent, 1);
  await world.lookup(name, 3, { flags: packet.DNSSEC_OK });
  t.equal(world.sent, 2, "DNSSEC records are a different response");
  world.now = 60_000;
  t.match(await world.lookup(name), { answers: [{ ttl: 60 }] });
  world.cache.clear();
  await world.lookup(name);
  t.equal(world.sent, 4);
});

test("a result that may not be cached waits for retries only if it was slow", async (t) => {
  for (const fields of [{ answers: [address(0)] }, null])
    for (const [delayMs, sent] of [
      [0, 3],
      [1500, 2],
    ]) {
      const world = worldOf(fields, delayMs);
      for (const pauseMs of [0, 2000, 1000]) {
        world.now += pauseMs;
        await world.lookup(name);
      }
      t.equal(world.sent, sent);
    }
});

test("equal queries share an exchange, up to a limit", async (t) => {
  const world = worldOf({});
  const ids = Array.from({ length: cacheLimits.waitingPerClient + 2 }, (_, id) => id);
  const responses = await Promise.all(ids.map((id) => world.lookup(name, id)));
  t.equal(responses.pop(), null);
  t.ok(responses.every(({ id }, at) => id === at));
  t.equal(world.sent, 1);
});

test("a full cache drops the least recently used response", async (t) => {
  const world = worldOf({
    answers: [address(60), { name, type: "NULL", ttl: 60, data: Buffer.alloc(2 ** 15) }],
  });
  const count = cacheLimits.bytes / 2 ** 15;
  for (let index = 0; index < count; index++)
    for (const each of [name, `${index}.${name}`]) await world.lookup(each);
  t.equal(world.sent, count + 1);
  await world.lookup(`0.${name}`);
  t.equal(world.sent, count + 2);
});
