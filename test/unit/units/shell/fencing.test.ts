/**
 * `Lost=stop` in its worst case, which random faults hardly ever reach: the clock of the host that is lost goes a tenth too slow, those of
 * the others a tenth too fast. The world throws as soon as a unit runs twice.
 */
import tap, { type Test, test } from "tap";
import { seededRandom } from "../../../support/random.ts";
import { UnitsWorld } from "../../../support/units-world.ts";

tap.setTimeout(600_000);

const ttlMs = 3_000;
const unit = "db.service";
const [home, other] = [0, 1];

/** The unit runs on m1, whose index is `home`. */
async function worldOf(t: Test, leader: number): Promise<UnitsWorld> {
  const options = { agents: 3, ttlMs, stepMs: 10, rates: [0.9, 1.1, 1.1] };
  const world = new UnitsWorld(options, { random: seededRandom(1) });
  t.teardown(() => world.close());
  world.elect(leader, () => 0);
  await world.pass(10);
  for (let i = 0; i < 3; i++) await world.boot(i);
  await world.pass(500);
  await world.anyAgent()!.putUnit(unit, world.options("stop"), "launched");
  await world.pass(1_000);
  t.strictSame(world.processes(), [`${unit} on m1`]);
  return world;
}

/** Until the home has just moved its fence, which is then as far away as it ever is. */
async function passUntilArmed(world: UnitsWorld): Promise<void> {
  const { host } = world.agents[home]!;
  for (const before = host.leaseUntil; host.leaseUntil === before; ) await world.pass(10);
}

const faults: Record<string, (world: UnitsWorld) => void> = {
  "is cut off": (world) => world.cut(home, "both"),
  "cannot send": (world) => world.cut(home, "out"),
  "is paused": (world) => world.agents[home]!.clock.freeze(),
};

for (const [fault, begin] of Object.entries(faults)) {
  for (const leads of [false, true]) {
    test(`a ${leads ? "leader" : "follower"} that ${fault}: its unit ends, then starts elsewhere`, async (t) => {
      const world = await worldOf(t, leads ? home : other);
      await passUntilArmed(world);
      begin(world);
      // A deposed leader is not told.
      if (leads) world.elect(other, () => 2 * ttlMs);
      await world.pass(2 * ttlMs);
      t.strictSame(world.processes(), [`${unit} on m2`]);
      world.cut(home, "none");
      world.agents[home]!.clock.thaw();
      await world.pass(ttlMs);
      t.strictSame(world.processes(), [`${unit} on m2`]);
      t.equal(world.agents[home]!.host.units.size, 0, "the host that is back has given it up");
    });
  }
}

test("a host that cannot receive stops its unit, and keeps it as long as its reports arrive", async (t) => {
  const world = await worldOf(t, other);
  world.cut(home, "in");
  await world.pass(2 * ttlMs);
  t.strictSame(world.processes(), []);
  world.cut(home, "none");
  await world.pass(ttlMs);
  t.strictSame(world.processes(), [`${unit} on m1`]);
});

test("a confirmation that waited through a pause starts nothing, nor does an outdated registry", async (t) => {
  const world = await worldOf(t, other);
  const { clock, kv, host } = world.agents[home]!;
  const engine = world.agents[other]!.module!;
  const report = engine.report.bind(engine);
  engine.report = (sent) => {
    if (sent.machine.id === "m1") clock.freeze();
    return report(sent);
  };
  await world.pass(2 * ttlMs);
  t.strictSame(world.processes(), [`${unit} on m2`]);
  engine.report = report;
  kv.setCut("both");
  clock.thaw();
  await world.pass(ttlMs);
  t.match(host.units.get(unit), { running: false, starts: 1 }, "it still takes the unit for its own");
});

test("a leader that was paused calls nobody gone for the silence meanwhile", async (t) => {
  const world = await worldOf(t, other);
  const { clock } = world.agents[other]!;
  clock.freeze();
  world.cut(home, "out");
  await world.pass(2 * ttlMs);
  t.strictSame(world.processes(), [], "nobody has confirmed the host");
  clock.thaw();
  await world.pass(ttlMs / 3);
  world.cut(home, "none");
  await world.pass(ttlMs);
  t.strictSame(world.processes(), [`${unit} on m1`]);
});
