/** Pins and pulls in the real controller. */
import { test } from "tap";
import { servicesWorld, spec } from "../../../../support/services-world.ts";
import { container } from "../../replicas/driver/sample.ts";

const offer = { features: ["overlay", "systemd", "podman", "images"] };
const box = (more = {}) => ({ ...spec("web", "good", more), unit: [], container });
const pinOf = (letter: string) => ({
  ...{ digest: `sha256:${letter.repeat(64)}`, source: "registry" },
  ...{ size: 9_000_000, architectures: [] },
});

test("a pin restarts nothing and never changes, and an update is a rollout", async (t) => {
  const world = await servicesWorld(t, { h1: { offer } });
  await world.deploy(box({ replicas: 2 }));
  const [before] = world.running.values();
  for (const letter of "ab") await world.call("pinImage", "web", 1, pinOf(letter));
  await world.pass();
  t.match(await world.status("web"), { version: 1, imageDigest: pinOf("a").digest, healthy: 2 });
  t.equal([...world.running.values()][0], before);
  for (const letter of "bc") {
    await world.call("updateImage", "web", 1, pinOf(letter));
    await world.pass(20_000);
    t.match(await world.status("web"), { version: 2, imageDigest: pinOf("b").digest, healthy: 2 });
  }
});

test("a deploy fails if another push has replaced the image that it built", async (t) => {
  const lookUpImage = async () => ({ type: "found", pin: pinOf("b") });
  const world = await servicesWorld(t, { h1: { offer } }, { lookUpImage });
  const deploy = (letter: string) =>
    world.call("deploy", [box()], false, {}, undefined, undefined, false, {
      [container.image]: pinOf(letter).digest,
    });
  await t.rejects(deploy("a"), /another push replaced/);
  await t.resolves(deploy("b"));
});

test("a version with Pull=never gets no pin, even after a restart", async (t) => {
  const world = await servicesWorld(t, { h1: { offer } });
  for (const [version, ...command] of [
    [1, "deploy", [box()], false, { web: "never" }],
    [2, "restart", "web"],
  ]) {
    await world.call(...command);
    await world.pass(10_000);
    await world.call("pinImage", "web", version, pinOf("a"));
    const status = await world.status("web");
    t.same([status.version, status.imageDigest], [version, undefined]);
  }
});

for (const [name, bytesAt, phase] of [
  ["makes progress", (step) => step * 1e6, "rolling"],
  ["stalls", () => 1e6, "rolled-back"],
  ["gets a byte at a time", (step) => 1e6 + step, "rolled-back"],
  ["reports far more than the image's size", (step) => step * 1e8, "rolled-back"],
  ["keeps starting over", (step) => (1 + (step % 2)) * 1e6, "rolled-back"],
] as const)
  test(`the deadline of a rollout whose pull ${name}`, async (t) => {
    const world = await servicesWorld(t, { h1: { offer } });
    const pulling = { health: "starting", active: "activating", problem: "pulling image box" };
    world.faults.set("h1", pulling);
    await world.call("deploy", [box()], false);
    await world.call("pinImage", "web", 1, pinOf("a"));
    for (let step = 1; step <= 8; step++) {
      await world.pass(2000);
      for (const { set } of world.running.values()) set({ ...pulling, pulledBytes: bytesAt(step) });
    }
    const { rollout, pulls } = await world.status("web");
    t.equal(rollout.phase, phase);
    if (phase === "rolling") t.match(pulls, [/^h1: pulled \d.* of at most \d/]);
  });
