import { test } from "tap";
import { routeGroups } from "../../../../../src/agent/routes.ts";
import { EventFeed } from "../../../../../src/apps/deploy/services/shell/event-feed.ts";
import { expiredKeys, keyOf, timelineLimits } from "../../../../../src/apps/rollout/timeline/core/entries.ts";
import { TimelineStore } from "../../../../../src/apps/rollout/timeline/shell/store.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { changeNotes } from "../../../../../src/cluster/trust/core/audit.ts";
import { MemoryKv } from "../../../../support/memory-kv.ts";
import { servicesWorld, spec } from "../../../../support/services-world.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";

const dayMs = 86_400_000;
const change = (time, user, more = {}) => ({ time, kind: "change", message: "changed", user, ...more });

function storeOf(t, kv, clock) {
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  return new TimelineStore("a", { kv, clock, logger: silent, signal: stop.signal });
}

test("every route that changes something says how it appears in the timeline", async (t) => {
  const routes = routeGroups.flatMap((group) => group.routes);
  const silentRoutes = routes.filter(
    ({ key, internal, event }) => !(key.startsWith("GET") || internal) && event === undefined,
  );
  // The handler of a join writes its own audit entry.
  t.same(
    silentRoutes.map(({ key }) => key),
    ["POST /argosy/v1/join"],
  );
});

test("a flood displaces only the entries of its own source", async (t) => {
  const now = 100 * dayMs;
  const flapping = { kind: "problem", message: "", project: "shop", problem: { kind: "job-failed" } };
  const entries = [
    change(now - 31 * dayMs, "old"),
    change(now - 29 * dayMs, "ann"),
    { ...flapping, time: now - 29 * dayMs, problem: { kind: "service-down" } },
    ...Array.from({ length: 30_000 }, (_, index) => ({ ...flapping, time: now - dayMs + index })),
    ...Array.from({ length: 15_000 }, (_, index) => change(now - 30_000 + index, "ci")),
  ];
  const keys = entries.map((entry, index) => keyOf(entry, 0, `${index}`));
  const expired = new Set(expiredKeys(keys.toSorted(), now));
  t.equal(keys.length - expired.size, timelineLimits.entries);
  t.same(
    [0, 1, 2, 3, 30_002, 30_003, 45_002].map((index) => expired.has(keys[index])),
    [true, false, false, true, false, true, false],
  );
});

test("entries wait while the store is full, are written once, and expire", async (t) => {
  const [kv, clock] = [new MemoryKv(), new VirtualClock()];
  const timeline = storeOf(t, kv, clock);
  const users = async () => (await timeline.read({}, () => true)).map(({ user }) => user);
  kv.fail({ code: "kv.no-space", method: "txn", count: 3 });
  kv.fail({ code: "kv.timeout", method: "txn", happens: true });
  timeline.add([change(clock.wallMs(), "ann"), change(clock.wallMs(), "a/b")]);
  await timeline.settle();
  t.same(await users(), []);
  await clock.pass(60_000, 1000);
  t.same(await users(), ["ann", "a/b"]);
  await clock.pass(29 * dayMs, 3_600_000);
  timeline.add(Array.from({ length: 600 }, () => change(clock.wallMs(), "bob")));
  await timeline.settle();
  t.equal((await users()).length, 602);
  await clock.pass(2 * dayMs, 3_600_000);
  t.same([...new Set(await users())], ["bob"]);
});

test("the feed shows each role and each filter its own part", async (t) => {
  const world = await servicesWorld(t, { h1: {} });
  const clock = new VirtualClock();
  const timeline = storeOf(t, world.kv, clock);
  const feed = new EventFeed(world.view, timeline, clock);
  timeline.add([
    change(4, "admin", { adminsOnly: true }),
    change(1, "service", { service: "web.shop", project: "shop" }),
    change(2, "project", { project: "shop" }),
    change(3, "cluster"),
    change(5, "other", { service: "web.blog", project: "blog" }),
  ]);
  const page = (query, grant?) => feed.page({ after: 0, waitMs: 0, ...query }, grant);
  for (const [expected, query, grant] of [
    ["service project cluster admin other", { isAdmin: true }],
    ["service project cluster other", {}],
    ["service project", {}, { projects: ["sh*"] }],
    ["", { project: "blog" }, { projects: ["shop"] }],
    ["service project", { service: "web.shop" }],
    ["", { service: "typo.shop" }],
    ["project cluster", { since: 2, until: 4 }],
  ])
    t.equal((await page(query, grant)).events.map(({ user }) => user).join(" "), expected);
  const next = page({ after: (await page({})).cursor, waitMs: 30_000 });
  timeline.add([change(0, "late")]);
  await timeline.settle();
  t.match((await next).events, [{ service: "", message: "changed by late", kind: "change" }]);
});

test("a rollout's events are in the timeline once, and routine ones displace no others", async (t) => {
  const world = await servicesWorld(t, { h1: {} });
  const clock = new VirtualClock();
  const feed = new EventFeed(world.view, storeOf(t, world.kv, clock), clock);
  await world.deploy(spec("web"));
  const { cursor, events } = await feed.page({ after: 0, waitMs: 0 });
  t.match(events[0], { service: "web", kind: undefined });
  await world.call("remove", "web");
  await world.pass();
  const later = (await feed.page({ after: cursor, waitMs: 0 })).events;
  t.same(
    later.filter(({ message }) => message === "the service is removed").map(({ kind }) => kind),
    ["change"],
  );
  const routine = Array.from({ length: 600 }, (_, time) => keyOf({ time: time + 1, message: "" }, 0, "a"));
  t.same(expiredKeys([keyOf(change(0, "ann"), 0, "a"), ...routine], 1000), routine.slice(0, 100));
});

test("no body hides a change, or fails its request", async (t) => {
  const routes = routeGroups.flatMap((group) => group.routes);
  const notes = (key, body, status = 200) =>
    changeNotes(
      routes.find((route) => route.key === key),
      key,
      { params: { name: "a" }, query: {}, body },
      { status },
    ).map(({ message }) => message);
  t.same(notes("PUT /fleet/v1/units/:name", '{"DesiredState": "launched", "dryRun": true} x'), [
    "unit a set to launched",
  ]);
  t.same(notes("PATCH /fleet/v1/machines", '[{"Op": "remove", "PATH": "/m/metadata/k"}]'), [
    "metadata k of the machine m removed",
  ]);
  const drain = '[{"op": "add", "path": "/m/metadata/argosy.draining", "value": {"value": "true"}}]';
  t.same(notes("PATCH /fleet/v1/machines", drain), ["drain of the machine m started"]);
  t.same(notes("PUT /argosy/v1/secrets/:name", { dryRun: true }), ["secret a updated"]);
  t.same(notes("PUT /argosy/v1/secrets/:name", {}, 409), ["secret a updated, with an error,"]);
  t.same(notes("POST /argosy/v1/deploys", { dryRun: true }), []);
  t.same(notes("POST /argosy/v1/deploys", {}), ["POST /argosy/v1/deploys sent"]);
});
