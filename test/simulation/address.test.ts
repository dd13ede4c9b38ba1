/** The ingress address under power losses, partitions, restarts and drains, in virtual time. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "tap";
import type { AddressSettings } from "../../src/apps/spec/model/ingress.ts";
import { repetitions } from "../support/repetitions.ts";
import { AddressWorld, address, type SimHost } from "./address-world.ts";

type Scenario = (world: AddressWorld, holder: SimHost, others: SimHost[]) => Promise<void>;

const addressCommand = "/bin/move";

function scenario(name: string, body: Scenario, settings: AddressSettings = { address }, seeds = 16): void {
  test(name, async (t) => {
    for (let seed = 1; seed <= repetitions(seeds); seed++) {
      const world = new AddressWorld(seed, settings);
      await world.pass(world.random.between(5000, 10_000));
      const holder = world.hosts.find((host) => host.name === world.view.holder);
      await t.resolves(
        body(
          world,
          holder,
          world.hosts.filter((host) => host !== holder),
        ),
        `seed ${seed}`,
      );
    }
  });
}

const only = (world: AddressWorld, host: SimHost) => () =>
  assert.deepEqual(
    [world.target, ...world.holders].map(({ name }) => name),
    [host.name, host.name],
  );
const isAnswered = (world: AddressWorld) => () => assert.ok(world.holders.includes(world.target));

scenario(
  "it moves within 6 s of a power loss, and a stale record does not bring it back",
  async (world, holder, [next]) => {
    world.powerOff(holder);
    await world.pass(6000);
    holder.cut = "ip";
    world.start(holder);
    await world.pass(10_000, only(world, next));
    holder.cut = null;
    await world.pass(40_000, only(world, next));
  },
);

scenario("it stays through restarts of all agents and a loss of quorum", async (world, holder, others) => {
  const restart = async (host: SimHost) => {
    world.stop(host);
    await world.pass(12_000, only(world, holder));
    world.start(host);
    await world.pass(6000, only(world, holder));
  };
  for (const host of world.hosts) await restart(host);
  for (const host of others) world.powerOff(host);
  await restart(holder);
  await world.pass(60_000, only(world, holder));
  for (const host of others) world.start(host);
  await world.pass(30_000, only(world, holder));
});

scenario("it leaves a stopped agent without a gap", async (world, holder, [next]) => {
  world.stop(holder);
  await world.pass(36_000, isAnswered(world));
  only(world, next)();
});

scenario(
  "a cut-off holder yields to its successor's announcement, even without a quorum",
  async (world, holder, [next, last]) => {
    holder.cut = "all";
    await world.pass(20_000);
    assert.equal(world.holders.length, 2);
    world.powerOff(last);
    holder.cut = "ip";
    await world.pass(1250);
    await world.pass(10_000, only(world, next));
  },
);

scenario("a client that reaches both holders stays with the successor", async (world, holder, [next]) => {
  holder.cut = "hosts";
  await world.pass(6000);
  await world.pass(20_000, () => assert.equal(world.target.name, next.name));
});

scenario("drains and failed proxies move it only to a better host", async (world, holder, [next, last]) => {
  const failed = { health: { state: "failed", problem: "port 80 is in use" } };
  for (const [host, change, expected] of [
    [holder, { draining: true }, next],
    [next, { draining: true }, last],
    [last, { draining: true }, last],
    [last, failed, holder],
    [next, failed, holder],
    [holder, failed, holder],
  ]) {
    Object.assign(host, change);
    await world.pass(5000, isAnswered(world));
    only(world, expected)();
  }
  assert.match(world.view.problem, /no host can serve .*port 80 is in use/);
});

scenario("another machine with the address is a problem while it responds", async (world, holder) => {
  await world.pass(5000, () => holder.hear({ mac: "02:00:00:00:00:99", address }, holder.mac));
  assert.match(world.view.problem, /02:00:00:00:00:99 also uses/);
  await world.pass(15_000, only(world, holder));
  assert.equal(world.view.state, "ready");
});

scenario(
  "the command is repeated and retried, and never gets an empty set",
  async (world, holder, others) => {
    await world.pass(50_000);
    assert.deepEqual(world.calls, Array(3).fill("h1 h1 h2 h3"));
    world.command = (signal) => once(signal, "abort").then(() => Promise.reject(signal.reason));
    await world.pass(60_000);
    world.command = async () => "it failed";
    world.powerOff(holder);
    await world.pass(6000);
    assert.equal(world.calls.at(-1), "h2 h2 h3", "a call that hangs does not delay it");
    assert.equal(world.view.problem, "it failed");
    world.command = async () => undefined;
    await world.pass(10_000);
    assert.equal(world.view.state, "ready");
    for (const host of others) host.health = { state: "failed" };
    await world.pass(5000);
    const count = world.calls.length;
    await world.pass(70_000);
    assert.equal(world.calls.length, count);
  },
  { addressCommand },
);

scenario(
  "after any faults, one holder remains, and clients and the provider use it",
  async (world) => {
    const { random, hosts } = world;
    const repair = (host: SimHost) =>
      world.start(Object.assign(host, { cut: null, draining: false, health: { state: "ready" } }));
    const faults: ((host: SimHost) => unknown)[] = [
      repair,
      repair,
      repair,
      (host) => world.start(host),
      (host) => world.stop(host),
      (host) => world.powerOff(host),
      (host) => Object.assign(host, { cut: random.pick(["ip", "all"]) }),
      (host) => Object.assign(host, { draining: true }),
      (host) => Object.assign(host, { health: { state: random.pick(["failed", "starting", "unfit"]) } }),
    ];
    for (let count = 0; count < 30; count++) {
      random.pick(faults)(random.pick([...hosts, world.target]));
      await world.pass(random.pick([250, 2000, 7000]));
    }
    hosts.forEach(repair);
    await world.pass(12_000);
    const holder = hosts.find(({ name }) => name === world.view.holder);
    await world.pass(20_000, only(world, holder));
    assert.equal(world.calls.at(-1), `${holder.name} h1 h2 h3`);
    for (const call of world.calls) assert.match(call, /^(h\d) .*\1/, "the holder is a healthy host");
  },
  { address, addressCommand },
  100,
);
