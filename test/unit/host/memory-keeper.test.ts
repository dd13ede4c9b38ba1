import { test } from "tap";
import { MemoryKeeper } from "../../../src/host/memory-keeper.ts";
import { HandClock } from "../../support/hand-clock.ts";

const mib = 1024 * 1024;

/** A process whose size and load the test sets; a release leaves it with `aliveMb`. */
class FakeHost {
  mb = 100;
  aliveMb = 70;
  busy = 0;
  drops = false;
  readonly acts: string[] = [];

  anonymousBytes(): number {
    return this.mb * mib;
  }

  busyShare(): number {
    return this.busy;
  }

  beginCollection(): void {
    this.acts.push(this.drops ? "drop code" : "collect");
  }

  dropsCode(drops: boolean): void {
    this.drops = drops;
  }

  release(): Promise<void> {
    this.acts.push("release");
    this.mb = this.aliveMb;
    return Promise.resolve();
  }
}

async function started(): Promise<{ clock: HandClock; host: FakeHost }> {
  const [clock, host] = [new HandClock(), new FakeHost()];
  new MemoryKeeper("store", { clock, host });
  await clock.advance(7_000_000);
  host.acts.length = 0;
  return { clock, host };
}

test("free memory is returned right after the start, and again when the loop has time", async (t) => {
  const [clock, host] = [new HandClock(), new FakeHost()];
  host.busy = 0.9;
  const keeper = new MemoryKeeper("store", { clock, host });
  await clock.advance(60_000);
  t.same(host.acts.splice(0), ["release", "collect"], "nothing more while it is busy");
  host.busy = 0.02;
  await clock.advance(12_000);
  t.same(host.acts.splice(0), ["release", "drop code", "collect", "release"]);
  await clock.advance(3_600_000);
  t.same(
    host.acts,
    Array(9).fill("release"),
    "an idle hour has no collection, and releases at doubling intervals",
  );
  keeper.stop();
  t.equal(clock.pending, 0);
});

test("what a burst left is given back after it", async (t) => {
  const { clock, host } = await started();
  host.mb = 300;
  for (let round = 0; round < 10; round++) {
    host.busy = 0.9;
    await clock.advance(6_000);
    host.busy = 0.02;
    await clock.advance(6_000);
  }
  t.same(host.acts, [], "not between two that follow each other closely");
  await clock.advance(6_000);
  t.same(host.acts, ["collect", "release"]);
});

test("a burst that begins right after a release counts as well", async (t) => {
  const [clock, host] = [new HandClock(), new FakeHost()];
  new MemoryKeeper("store", { clock, host });
  await clock.advance(12_100);
  t.same(host.acts.splice(0), ["release", "collect", "release", "drop code", "collect", "release"]);
  host.busy = 0.9;
  host.mb = 120;
  await clock.advance(6_000);
  host.busy = 0.02;
  await clock.advance(20_000);
  t.same(host.acts, ["collect", "release"]);
});

test("code is kept again when work comes right after it was dropped", async (t) => {
  const [clock, host] = [new HandClock(), new FakeHost()];
  new MemoryKeeper("store", { clock, host });
  await clock.advance(6_100);
  host.busy = 0.9;
  await clock.advance(3_000);
  t.same([host.acts.at(-1), host.drops], ["drop code", false]);
});

test("work that comes while garbage is collected puts the rest off", async (t) => {
  const { clock, host } = await started();
  host.mb = 300;
  await clock.advance(9_000);
  host.busy = 0.9;
  await clock.advance(60_000);
  t.same(host.acts, ["collect"]);
  host.busy = 0.02;
  await clock.advance(3_000);
  t.same(host.acts, ["collect", "release"]);
});

test("slow growth counts, too, but not a little", async (t) => {
  const { clock, host } = await started();
  host.mb = 81;
  await clock.advance(600_000);
  t.same(host.acts, []);
  host.mb = 83;
  await clock.advance(20_000);
  t.same(host.acts, ["collect", "release"]);
});

test("memory that is in use is tried for once, not again and again", async (t) => {
  const { clock, host } = await started();
  host.mb = 500;
  host.aliveMb = 500;
  await clock.advance(3_600_000);
  t.same(host.acts, ["collect", "release"]);
  host.mb = 520;
  await clock.advance(60_000);
  t.equal(host.acts.length, 4, "it has grown beyond what it needs now");
});

test("memory shrinks under a light, steady load", async (t) => {
  const { clock, host } = await started();
  host.mb = 300;
  host.busy = 0.3;
  await clock.advance(15_000);
  t.equal(host.mb, 70);
});

test("pages are released soon after a burst, however long the agent has been idle before", async (t) => {
  const { clock, host } = await started();
  host.busy = 0.3;
  await clock.advance(6_000);
  host.busy = 0.02;
  await clock.advance(30_000);
  t.same(host.acts, ["release", "release"]);
});

test("an orchestrator is not interrupted while it joins", async (t) => {
  const [clock, host] = [new HandClock(), new FakeHost()];
  new MemoryKeeper("orchestrator", { clock, host });
  await clock.advance(2_000);
  t.same(host.acts, []);
  await clock.advance(10_000);
  t.same(host.acts, ["release", "collect", "release", "drop code", "collect", "release"]);
});
