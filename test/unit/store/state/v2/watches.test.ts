/** Who hears of what, from when on, and how much of it at a time. */
import { test } from "tap";
import { KvError } from "../../../../../src/store/state/errors.ts";
import { Deletion } from "../../../../../src/store/state/mvcc/record.ts";
import type { V2Event } from "../../../../../src/store/state/v2/v2-client.ts";
import * as wire from "../../../../../src/store/state/wire/messages.ts";
import { StoreWorld } from "../../../../support/store-world.ts";
import { change, type Seen, watch } from "../../../../support/v2-world.ts";

/** Without the indexes. */
function texts({ texts }: Seen): string[] {
  return texts.map((text) => text.replace(/ @\d+\/\d+/g, ""));
}

function put(world: StoreWorld, name: string, value: string): void {
  world.done("put", wire.PutRequest.create({ key: Buffer.from(name), value: Buffer.from(value) }));
}

test("a path, what is below it, and what went above it", async (t) => {
  const world = new StoreWorld();
  change(world, { path: "/a/b/c", value: "0" });
  const exact = watch(world, { path: "/a/b" });
  const below = watch(world, { path: "/a", recursive: true, stream: true });
  const deep = watch(world, { path: "/a/b/c/d" });
  const hidden = watch(world, { path: "/a/_h", recursive: true });
  const beside = watch(world, { path: "/a/b/x", recursive: true, stream: true });
  change(world, { path: "/a/b/c", value: "1" });
  change(world, { path: "/a/_h/x", value: "2" });
  change(world, { path: "/ab", value: "3" });
  change(world, { path: "/a/b", operation: "delete", recursive: true });
  world.pumpAll();
  const gone = "delete /a/b/ was /a/b/";
  t.same(texts(exact), [gone]);
  t.same(texts(below), ["set /a/b/c=1 was /a/b/c=0", gone]);
  t.same(texts(deep), [gone]);
  t.same(texts(hidden), ["set /a/_h/x=2"]);
  t.same(texts(beside), [gone]);
  t.same(
    [exact, below, deep].map(({ ended }) => ended),
    [true, false, true],
  );
});

test("the past, the future, and what is too long ago", async (t) => {
  const world = new StoreWorld();
  put(world, "/a", "1");
  put(world, "/b", "2");
  const later = watch(world, { path: "/b", waitIndex: 5 });
  const before = watch(world, { path: "/", recursive: true, waitIndex: 1, stream: true });
  put(world, "/b", "3");
  put(world, "/b", "4");
  world.pumpAll();
  t.same(texts(later), ["set /b=4 was /b=3"]);
  t.same(texts(before), ["set /a=1", "set /b=2", "set /b=3 was /b=2", "set /b=4 was /b=3"]);
  for (let i = 0; i < 1000; i++) put(world, "/c", `${i}`);
  t.same(watch(world, { path: "/b", waitIndex: 5 }).texts, [
    "401 the requested history has been cleared [6/5] (1005)",
  ]);
  const oldest = watch(world, { path: "/c", waitIndex: 6 });
  world.pumpAll();
  t.same(texts(oldest), ["set /c=0"]);
});

test("a refresh is not told, but what it makes is", async (t) => {
  const world = new StoreWorld();
  const seen = watch(world, { path: "/a", stream: true });
  const refresh = { path: "/a", refresh: true, ttlSeconds: 5 };
  change(world, { ...refresh, operation: "create" });
  change(world, refresh);
  change(world, { path: "/a", value: "1" });
  world.pumpAll();
  t.same(texts(seen), ["create /a= until 5000", "set /a=1 was /a= until 5000"]);
});

test("history outlives the rows that it was made from, as far as that is not too much", async (t) => {
  const world = new StoreWorld();
  for (let i = 0; i < 10; i++) put(world, "/a", `${i}`);
  world.done("compact", { revision: world.store.revision, physical: false });
  world.flush();
  world.pumpAll();
  t.equal(world.store.compactionFinished, 11);
  const seen = watch(world, { path: "/a", waitIndex: 1, stream: true });
  world.pumpAll();
  t.same(texts(seen).slice(0, 3), ["set /a=0", "set /a=1 was /a=0", "set /a=2 was /a=1"]);
  t.equal(seen.texts.length, 10);
  seen.close();
  const large = "x".repeat(1 << 20);
  for (let i = 0; i < 10; i++) put(world, "/a", large);
  world.done("compact", { revision: world.store.revision, physical: false });
  world.flush();
  world.pumpAll();
  t.ok(world.store.keyspace.events.from > 15, "4 MiB of values are kept");
  t.match(watch(world, { path: "/a", waitIndex: 12 }).texts[0]!, /^401 /);
});

test("a thousand watchers of one key are served in slices, with one event", async (t) => {
  const world = new StoreWorld();
  const events = new Set<V2Event>();
  let [shown, ended] = [0, 0];
  const sink = { event: (event: V2Event) => !!events.add(event) && ++shown > 0, ended: () => void ended++ };
  const request = { path: "/a", recursive: false, stream: false, waitIndex: 0 };
  for (let i = 0; i < 1000; i++) world.store.treeWatches.watch(request, sink, null);
  put(world, "/a", "1");
  put(world, "/a", "2");
  for (let before = 0; world.pump(500); before = shown)
    t.ok(shown - before <= 50, `${shown - before} at once`);
  t.same([shown, ended, events.size], [1000, 1000, 1]);
});

test("a slow client, and one who may not any more", async (t) => {
  const world = new StoreWorld();
  let [shown, ended] = [0, 0];
  const slow = { event: () => ++shown < 0, ended: () => void ended++ };
  const request = { path: "/a", recursive: false, stream: true, waitIndex: 0 };
  world.store.treeWatches.watch(request, slow, null);
  let refusal: KvError | null = null;
  const errors: (Error | null)[] = [];
  const sink = { event: () => true, ended: (error: Error | null) => void errors.push(error) };
  world.store.treeWatches.watch(request, sink, () => refusal);
  for (let i = 0; i < 150; i++) put(world, "/a", `${i}`);
  world.pumpAll();
  t.same([shown, ended, errors.length], [100, 1, 0]);
  refusal = new KvError("auth.permission-denied");
  put(world, "/a", "secret");
  world.pumpAll();
  t.same(errors, [refusal]);
});

test("one entry with more events than are held: watchers begin again", async (t) => {
  const world = new StoreWorld();
  const seen = watch(world, { path: "/x" });
  const changes = Array.from({ length: 70_000 }, (_, i) => new Deletion(`/x/${i}`, 2, i + 2, null));
  world.store.keyspace.events.addChanges(2, changes);
  world.pumpAll();
  t.same([seen.texts.length, seen.ended], [0, true]);
  t.match(watch(world, { path: "/x", waitIndex: 2 }).texts[0]!, /^401 /);
});

test("an event that outlives its rows holds nothing of them but its values", async (t) => {
  const world = new StoreWorld();
  for (const value of ["one", "other", "last"]) put(world, "/a", value);
  world.done("compact", { revision: world.store.revision, physical: false });
  world.flush();
  world.pumpAll();
  const { events } = world.store.keyspace;
  const { node, previous } = events.get(events.oldest + 1).event!;
  t.same([previous?.value?.buffer.byteLength, node.value?.buffer.byteLength], [3, 5]);
  change(world, { path: "/a", isDirectory: true });
  t.equal(
    events.get(events.next - 1).event?.previous?.value?.buffer.byteLength,
    4,
    "a file that a directory replaced",
  );
});
