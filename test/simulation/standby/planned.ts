/** Random planned work on a project with a route. Its requests are held whenever it cannot serve, and no write is given up. */
import { Violation } from "../edits/events.ts";
import type { Project } from "./project.ts";

const stepMs = 50;

export async function doPlannedWork(project: Project, random): Promise<void> {
  const { world } = project;
  const pick = (items) => items[random.below(items.length)];
  let file = { line: "Standby: 2G", isRouted: true, release: 1 };
  const endpoints = () => ["db.shop", "web.shop"].map((name) => project.catalog.endpoints(name));
  const isHeld = () => endpoints().some((each) => each.hold?.routes["shop.test"]);
  const rebooting = () => world.controller.operations.active("reboot")[0];

  async function watch(ms: number): Promise<void> {
    for (let passed = 0; passed < ms || rebooting(); passed += stepMs) {
      await project.pass(stepMs);
      if (!isHeld() && endpoints().some(({ replicas }) => replicas.length === 0))
        throw new Violation("not held", `a request would fail at ${world.clock.now()}`);
      // A simulated host does not watch its metadata.
      if (rebooting()) for (const host of world.hosts) host.wake();
      const ends = rebooting()?.result.ends;
      const host = world.hosts.find(({ id, reboots }) => `${id} ${reboots}` === ends);
      if (!host) continue;
      if (host.writers.length > 0) throw new Violation("not drained", `${host.name} reboots with a writer`);
      host.reboots++;
      await world.run(
        world.inject({ type: "power loss", host: host.name, afterMs: 0, forMs: pick([5000, 40_000]) }),
      );
    }
  }

  const deploy = (changes) => {
    file = { ...file, ...changes };
    return project.deploy(file);
  };
  const steps = [
    () => deploy({ release: 1 + (file.release % 3) }),
    () => project.deploy({ ...file, release: "broken" }),
    () => project.command("move", () => world.volumes.move("db.shop/db", {})),
    async () => {
      await deploy({ line: "Standby: off" });
      await watch(60_000);
      await deploy({ line: "Standby: 2G" });
    },
    async () => {
      const machines = world.hosts.slice(1).map(({ id }) => id);
      const { operation } = await project.command("reboot", () =>
        world.openReboots().reboot(machines, false),
      );
      await watch(0);
      const { state, problem } = world.controller.operations.find(operation) ?? {};
      if (state !== "succeeded") throw new Violation("reboot", `${problem}`);
    },
  ];
  await deploy({});
  await project.pass(60_000);
  const { failover } = project.record;
  for (let left = 2; left > 0; left--) {
    if (random.chance(0.5)) await world.inject({ afterWrites: 1 + random.below(12) });
    await pick(steps)();
    await watch(60_000);
  }
  if (isHeld()) throw new Violation("held", "the hold has not ended");
  if (project.record.failover && project.record.failover.time !== failover?.time)
    throw new Violation("failover", "planned work has given up writes");
  project.assertAllKept();
}
