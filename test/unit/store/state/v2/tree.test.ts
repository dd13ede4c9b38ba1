/** Whatever v2 and v3 do to one store: the tree, its index and its history are those of a naive model, on every member, restarted or not. */
import fc from "fast-check";
import { test } from "tap";
import { LeaseId } from "../../../../../src/base/ids.ts";
import { finish, type Steps } from "../../../../../src/base/steps.ts";
import { requestOf } from "../../../../../src/store/state/v2/change-request.ts";
import type { V2Node } from "../../../../../src/store/state/v2/v2-client.ts";
import * as wire from "../../../../../src/store/state/wire/messages.ts";
import { hashStore } from "../../../../support/store-hash.ts";
import { StoreWorld } from "../../../../support/store-world.ts";
import { V2Model } from "../../../../support/v2-model.ts";
import { aChange, change, get, nodeText, type TextChange, watch } from "../../../../support/v2-world.ts";

const wallMs = 1_000_000;
const v3Lease = LeaseId(77n);

const path = fc
  .array(fc.constantFrom("a", "b", "a-b", "_c"), { minLength: 1, maxLength: 3 })
  .map((elements) => `/${elements.join("/")}`);
const anyKey = fc.oneof(
  { weight: 5, arbitrary: path },
  { weight: 1, arbitrary: fc.constantFrom("a", "/", "/a/", "/a//b", "//a") },
);
const value = fc.constantFrom("", "1", "2");

const v2Change: fc.Arbitrary<TextChange> = fc
  .record({
    operation: fc.constantFrom<TextChange["operation"]>(
      ...(["set", "set", "create", "create-in-order", "update"] as const),
      ...(["compare-and-swap", "delete", "delete", "compare-and-delete"] as const),
    ),
    path: fc.oneof({ weight: 20, arbitrary: path }, { weight: 1, arbitrary: fc.constant("/") }),
    value,
    isDirectory: fc.nat(3).map((n) => n === 0),
    recursive: fc.boolean(),
    ttlSeconds: fc.oneof(
      { weight: 3, arbitrary: fc.constant(null) },
      { weight: 1, arbitrary: fc.constant(10) },
    ),
    refresh: fc.nat(4).map((n) => n === 0),
    previousValue: fc.constantFrom(null, null, "1"),
    previousIndex: fc.constantFrom(0, 0, 0, 5),
  })
  .map((each) => ({ ...each, refresh: each.refresh && each.ttlSeconds !== null }));

type Step =
  | { readonly type: "v2"; readonly change: TextChange }
  | { readonly type: "txn"; readonly puts: readonly (readonly [string, string])[]; readonly leased: boolean }
  | { readonly type: "delete"; readonly from: string; readonly to: string | null }
  | { readonly type: "end-of-lease" | "end-of-directory" | "compact" | "restart" | "install" };

const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 10, arbitrary: fc.record({ type: fc.constant("v2" as const), change: v2Change }) },
  {
    weight: 4,
    arbitrary: fc.record({
      type: fc.constant("txn" as const),
      puts: fc.uniqueArray(fc.tuple(anyKey, value), { minLength: 1, maxLength: 3, selector: ([key]) => key }),
      leased: fc.boolean(),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant("delete" as const),
      from: anyKey,
      to: fc.option(anyKey, { nil: null }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constantFrom("end-of-lease", "end-of-directory", "compact", "restart", "install"),
    }),
  },
);

class Run {
  world = new StoreWorld({ keysPerStep: 2 });
  readonly model = new V2Model(wallMs);

  constructor() {
    this.world.wallMs = wallMs;
    this.world.done("lease-grant", { ID: v3Lease, TTL: 60 });
  }

  step(step: Step): void {
    this.#step(step);
    same(this.world.store.keyspace.eventIndex, this.model.index);
    for (const path of ["/", "/a", "/a/b", "/b/_c"]) {
      same(get(this.world, path, true), this.model.get(path, true));
      same(get(this.world, path, false), this.model.get(path, false));
    }
  }

  /** From wherever the store says that it knows everything. */
  checkHistory(): void {
    const { doubtful, events } = this.model;
    const { from } = this.world.store.keyspace.events;
    const seen = watch(this.world, {
      path: "/",
      recursive: true,
      stream: true,
      waitIndex: Math.max(1, from),
    });
    this.world.pumpAll();
    const known = ({ index, text }: { index: number; text: string }): boolean =>
      index >= from && !doubtful.has(index) && !text.split(" ")[1]!.includes("/_");
    const isDoubtful = (text: string): boolean => doubtful.has(Number(/@\d+\/(\d+)/.exec(text)![1]));
    same(
      seen.texts.filter((text) => !isDoubtful(text)),
      events.filter(known).map(({ text }) => text),
    );
    seen.close();
  }

  #step(step: Step): void {
    const { world, model } = this;
    switch (step.type) {
      case "v2":
        same(change(world, step.change), model.change(step.change));
        return;
      case "txn": {
        const lease = step.leased ? v3Lease : 0n;
        const success = step.puts.map(([key, text]) =>
          wire.RequestOp.create({
            request_put: wire.PutRequest.create({ key: Buffer.from(key), value: Buffer.from(text), lease }),
          }),
        );
        world.done("txn", wire.TxnRequest.create({ success }));
        model.v3(step.puts.map(([key, text]) => ({ key, value: text, leased: step.leased })));
        return;
      }
      case "delete": {
        const range_end = step.to === null ? Buffer.alloc(0) : Buffer.from(step.to);
        world.done(
          "delete-range",
          wire.DeleteRangeRequest.create({ key: Buffer.from(step.from), range_end }),
        );
        this.#delete(({ key }) => (step.to === null ? key === step.from : key >= step.from && key < step.to));
        return;
      }
      case "end-of-lease":
        world.done("lease-expire", { IDs: [v3Lease], term: 1 });
        this.#delete(({ leased }) => leased, true);
        world.done("lease-grant", { ID: v3Lease, TTL: 60 });
        return;
      case "end-of-directory": {
        const mortal = [...world.store.leases.table.values()].find(({ directory }) => directory !== null);
        if (mortal === undefined) return;
        const directory = mortal.directory!;
        world.done("lease-expire", { IDs: [mortal.id], term: 1 });
        model.expire(directory);
        return;
      }
      case "compact":
        if (world.store.compactRevision === world.store.revision) return;
        world.done("compact", { revision: world.store.revision, physical: false });
        world.flush();
        world.pumpAll();
        return;
      case "restart":
        this.world = world.restarted({ keysPerStep: 2 });
        this.world.wallMs = wallMs;
        return;
      case "install": {
        const other = new StoreWorld();
        other.install(world);
        this.world = other;
        this.world.wallMs = wallMs;
      }
    }
  }

  #delete(which: (file: { key: string; leased: boolean }) => boolean, expired = false): void {
    const keys = [...this.model.keys]
      .filter(([key, { leased }]) => which({ key, leased }))
      .map(([key]) => key);
    this.model.v3(
      keys.sort().map((key) => ({ key, value: null })),
      expired,
    );
  }
}

function put(world: StoreWorld, path: string): void {
  world.done("put", wire.PutRequest.create({ key: Buffer.from(path), value: Buffer.from("1") }));
}

function same<Value>(actual: Value, expected: Value): void {
  const [left, right] = [JSON.stringify(actual), JSON.stringify(expected)];
  if (left !== right) throw new Error(`store ${left}\nmodel ${right}`);
}

test("law: the tree, its index and its history", async () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const run = new Run();
      for (const each of steps) run.step(each);
      run.checkHistory();
      // A member that was never restarted, and one that begins now.
      same(hashStore(run.world.store), hashStore(run.world.copied().store));
    }),
    { numRuns: Number(process.env.RUNS ?? 100) },
  );
});

test("a directory that goes in steps is there, whole, until the last of them", async (t) => {
  const world = new StoreWorld({ keysPerStep: 2 });
  for (const name of ["a", "b", "c", "d/e", "d/f"]) change(world, { path: `/x/${name}`, value: "1" });
  change(world, { path: "/x/m", isDirectory: true });
  const before = get(world, "/", true);
  const reading = world.store.tree.read("", true) as Steps<V2Node>;
  const request = requestOf(aChange({ operation: "delete", path: "/x", recursive: true }));
  let steps = 0;
  for (const _ of world.applySteps("v2-change", request)) {
    steps++;
    t.equal(get(world, "/", true), before);
    t.match(watch(world, { path: "/", recursive: true, waitIndex: 99 }), { texts: [] });
  }
  t.ok(steps > 2);
  t.equal(get(world, "/", true), "/ @0/0 []");
  t.equal(nodeText(finish(reading)), before, "who began to read before reads on");
});

test("what v2 could not see again is refused", async (t) => {
  const world = new StoreWorld();
  const deep = requestOf(aChange({ path: "/a".repeat(513) }));
  t.match(world.apply("v2-change", deep), { error: { code: "kv.request-too-large" } });
  t.match(world.apply("v2-change", { ...deep, operation: 99 }), { error: { code: "kv.unimplemented" } });
  t.equal(get(world, "/", true), "/ @0/0 []");
});

test("children are in the order of their bytes, those too that only have children", async (t) => {
  const world = new StoreWorld();
  for (const path of ["/a-b", "/a-b-c/d", "/a/c", "/b", "/\u{ff5e}", "/\u{1f600}"]) put(world, path);
  const { nodes } = finish(world.store.tree.read("", true) as Steps<V2Node>);
  t.same(
    nodes!.map(({ path }) => path),
    ["/a", "/a-b", "/a-b-c", "/b", "/\u{ff5e}", "/\u{1f600}"],
  );
});

test("a directory behind very many keys that are no paths", async (t) => {
  const world = new StoreWorld();
  for (let i = 0; i <= 1000; i++) put(world, `/x/${i}/`);
  put(world, "/x/a");
  t.equal(get(world, "/", true), "/ @0/0 [/x/ @1003/1003 [/x/a=1 @1003/1003]]");
});

test("a directory is not empty while v3 has a key of its name", async (t) => {
  const world = new StoreWorld();
  change(world, { path: "/a", isDirectory: true });
  put(world, "/a");
  const request = { path: "/a", operation: "delete", isDirectory: true } as const;
  t.equal(change(world, request), "108 /a (3)");
  t.equal(change(world, { ...request, recursive: true }), "delete /a/ @2/4 was /a/ @2/2");
  t.equal(get(world, "/", true), "/ @0/0 []");
});

test("what a directory takes counts", async (t) => {
  const world = new StoreWorld();
  const before = world.store.bytesInUse;
  for (let i = 0; i < 300; i++) change(world, { path: `/${i}`, isDirectory: true });
  t.equal(world.store.bytesInUse, before + 300 * 64 + 10 * 2 + 90 * 3 + 200 * 4);
  t.equal(world.copied().store.bytesInUse, world.store.bytesInUse);
  for (let i = 0; i < 300; i++) change(world, { path: `/${i}`, operation: "delete", isDirectory: true });
  t.equal(world.store.bytesInUse, before);
});
