/** Members that register, over a registry in memory that fails now and then. */
import { test } from "tap";
import { silent } from "../../../../../src/base/ports.ts";
import { type Memory, meet } from "../../../../../src/store/server/bootstrap/meet.ts";
import type { Registration, Registry } from "../../../../../src/store/server/bootstrap/registry.ts";

class MemoryRegistry implements Registry {
  readonly place = "http://disc/t";
  readonly members: Registration[] = [];
  readonly #size: string | null;
  #wake: (() => void)[] = [];
  /** Every so many calls one is not answered. */
  failEvery = Number.POSITIVE_INFINITY;
  #calls = 0;

  constructor(size: string | null) {
    this.#size = size;
  }

  #maybeFail(): void {
    if (++this.#calls % this.failEvery === 0) throw new Error("away");
  }

  async size(): Promise<string | null> {
    this.#maybeFail();
    return this.#size;
  }

  async list(): Promise<readonly Registration[]> {
    this.#maybeFail();
    return [...this.members];
  }

  async register(own: Registration): Promise<boolean> {
    const isNew = !this.members.some(({ id }) => id === own.id);
    if (isNew) this.members.push(own);
    for (const wake of this.#wake.splice(0)) wake();
    // After it was done: the answer is what is lost.
    this.#maybeFail();
    return isNew;
  }

  changed(): Promise<void> {
    return new Promise((resolve) => this.#wake.push(resolve));
  }
}

/** A data directory's. */
function memory(): Memory {
  let kept = "";
  return {
    says: async (id) => kept === id,
    async write(id) {
      kept = id;
    },
  };
}

const line = (id: string): Registration => ({ id, text: `${id}=http://${id}:1` });

function join(registry: Registry, id: string, own = memory()): Promise<readonly string[]> {
  return meet(line(id), { registry, memory: own, pause: async () => {}, logger: silent });
}

test("all hear the same, also from a registry that loses answers", async (t) => {
  for (const failEvery of [Number.POSITIVE_INFINITY, 5, 3, 2]) {
    const registry = new MemoryRegistry("3");
    registry.failEvery = failEvery;
    const heard = await Promise.all(["a", "b", "c"].map((id) => join(registry, id)));
    t.equal(new Set(heard.map(String)).size, 1, `every ${failEvery}th answer is lost`);
    t.same([...heard[0]!].sort(), ["a=http://a:1", "b=http://b:1", "c=http://c:1"]);
  }
});

test("who was stopped while it waited goes on; who lost its data does not", async (t) => {
  const registry = new MemoryRegistry("2");
  const kept = memory();
  void join(registry, "a", kept);
  await registry.changed();
  const again = join(registry, "a", kept);
  await t.rejects(join(registry, "a"), {
    code: "bootstrap.registered",
    message: /delete http:\/\/disc\/t\/a from the discovery service/,
  });
  t.same(await join(registry, "b"), await again);
  t.equal(registry.members.length, 2);
});

test("places are taken in order, and their number must be known", async (t) => {
  const registry = new MemoryRegistry("1");
  await join(registry, "a");
  const late = memory();
  const refusal = await join(registry, "b", late).catch((error) => error.detail);
  t.same(refusal, { code: "bootstrap.full", members: [{ name: "a", peerUrls: ["http://a:1"] }] });
  t.notOk(await late.says("b"), "nothing is remembered");
  for (const size of [null, "", "0", "many", "-1", "1001"])
    await t.rejects(join(new MemoryRegistry(size), "a"), { code: "bootstrap.no-token" }, `${size}`);
});
