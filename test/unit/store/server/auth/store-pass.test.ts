/** Agents that prove who they are by what they have written to the store. */
import { test } from "tap";
import { agentTokenKey } from "../../../../../src/base/agent-keys.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { StorePass, StorePassCheck } from "../../../../../src/store/server/auth/store-pass.ts";
import { MemoryKv } from "../../../../support/memory-kv.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";

function world(): {
  kv: MemoryKv;
  clock: VirtualClock;
  passOf(machineId: string): StorePass;
  check: StorePassCheck;
} {
  const kv = new MemoryKv();
  const clock = new VirtualClock();
  const modules = { kv, clock, logger: silent };
  return {
    kv,
    clock,
    passOf: (machineId) => new StorePass({ machineId }, modules),
    check: new StorePassCheck(modules),
  };
}

test("nothing is written before somebody asks, and then only a digest", async (t) => {
  const { kv, passOf, check } = world();
  const pass = passOf("m1");
  t.equal(pass.header(), undefined);
  const key = Buffer.from(agentTokenKey("m1"));
  t.same((await kv.range({ key })).kvs, []);
  t.ok(await pass.renew());
  const [, , secret] = pass.header()!.split(" ");
  const written = Buffer.from((await kv.range({ key })).kvs[0]!.value).toString();
  t.match(written, /^[0-9a-f]{64}$/);
  t.notMatch(written, secret!);
  t.ok(await check.accepts(pass.header()!));
  t.notOk(await pass.renew(), "it would be refused again for the same reason");
});

test("concurrent renewals share one attempt", async (t) => {
  const pass = world().passOf("m1");
  t.same(await Promise.all([pass.renew(), pass.renew()]), [true, true]);
});

test("a pass is good for its machine, until that has another", async (t) => {
  const { clock, passOf, check } = world();
  const [former, other] = [passOf("m1"), passOf("m2")];
  await former.renew();
  await other.renew();
  const mixed = `Machine m1 ${other.header()!.split(" ")[2]}`;
  const invented = `Machine m3 ${"a".repeat(43)}`;
  for (const wrong of [mixed, invented, "Machine m1 ", "Machine", "Basic cm9vdDpw", ""])
    t.notOk(await check.accepts(wrong), wrong);
  t.ok(await check.accepts(former.header()!));
  // The agent has started again.
  const next = passOf("m1");
  await next.renew();
  t.ok(await check.accepts(next.header()!));
  await clock.pass(61_000, 1_000);
  t.notOk(await check.accepts(former.header()!), "after a minute at most");
  t.ok(await check.accepts(next.header()!));
});

test("a pass ends after a day, unless its agent is at work", async (t) => {
  const { kv, clock, passOf, check } = world();
  const [staying, gone] = [passOf("m1"), passOf("m2")];
  await staying.renew();
  await gone.renew();
  const left = gone.header()!;
  for (let hour = 0; hour < 25; hour++) {
    await clock.pass(3_600_000, 3_600_000);
    kv.advance(3_600_000);
    t.ok(await check.accepts(staying.header()!), `hour ${hour}`);
  }
  t.notOk(await check.accepts(left));
});

test("who may not write there has no pass, and tries again later", async (t) => {
  const { kv, clock, passOf } = world();
  const pass = passOf("m1");
  kv.fail({ code: "auth.permission-denied" });
  t.notOk(await pass.renew());
  t.equal(pass.header(), undefined);
  t.notOk(await pass.renew(), "not at once");
  await clock.pass(600, 100);
  t.ok(await pass.renew(), "but long before the machine would be taken for gone");
});
