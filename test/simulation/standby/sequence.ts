/** Random edits, commands and faults on a project with a standby. */
import { isHealthy, replicasOf } from "../../../src/apps/rollout/controller/core/observe.ts";
import { seededRandom } from "../../support/random.ts";
import { Violation } from "../edits/events.ts";
import { doPlannedWork } from "./planned.ts";
import { type File, Project } from "./project.ts";

const lines = [
  "Standby: 1G",
  "Standby: 1G",
  "Standby: 2G",
  "Standby: 1G, Failover: manual",
  "Standby: off",
  "",
];
const settleMs = 120_000;

/** Rejects with Violation, whose message ends with the steps. */
export async function runSequence(seed: number, root: string): Promise<Project> {
  const project = await Project.start(root);
  try {
    await takeSteps(project, seededRandom(seed));
    return project;
  } catch (error) {
    const rule = error instanceof Violation ? error.rule : "exception";
    const detail = error instanceof Violation ? error.message.slice(rule.length + 2) : error.stack;
    throw new Violation(rule, [detail, ...project.log, JSON.stringify(project.record)].join("\n"));
  }
}

async function takeSteps(project: Project, random): Promise<void> {
  const { world } = project;
  const pick = (items) => items[random.below(items.length)];
  /** Mostly a host that has a role. */
  const someHost = () =>
    world.host(
      pick([project.record?.primary, project.record?.primary, project.record?.standby]) ??
        pick(world.hosts).id,
    );
  let file: File = { line: pick(lines) };
  let lastRelease = 3;
  const deploy = (changes: Partial<File>, options = {}) => {
    file = { ...file, ...changes };
    return project.deploy(file, options);
  };
  const fault = (type: string, forMs = pick([3000, 11_000, 20_000, 100_000, 700_000])) => {
    const host = someHost();
    const afterMs = random.below(3000);
    project.note(`${type} on ${host.name} in ${afterMs} ms, for ${forMs} ms`);
    return world.run(world.inject({ type, host: host.name, afterMs, forMs }));
  };
  const id = () => pick(["db.shop/db", "web.shop/web"]);
  const promote = async () => {
    // As the command's warning asks.
    if (project.record && !project.primary.isReachable && project.primary.isOn) {
      const { primary } = project;
      primary.powerOff();
      world.clock.agenda.at(world.clock.now() + 1000, () => Object.assign(primary, { isOn: true }).wake());
    }
    project.isPromoting = true;
    await project.command("promote", () => world.volumes.promote("db.shop/db", {}));
    await project.pass(30_000);
  };
  const steps = [
    () => deploy({ line: pick(lines) }),
    () =>
      deploy({
        release: 1 + random.below(3),
        services: pick([
          ["db", "web"],
          ["db", "web", "cache"],
        ]),
      }),
    () => project.deploy({ ...file, line: pick(lines), release: "broken" }),
    async () => {
      const wasWanted = () =>
        project.catalog.specsInUse(project.catalog.state("db.shop")!).at(-1)!.standby !== undefined;
      await project.pass(20_000);
      const before = project.catalog.state("db.shop")?.rollout.phase === "deployed" && wasWanted();
      await deploy({ release: 1 + random.below(3) }, { isOldClient: true });
      if (before && !wasWanted()) throw new Violation("old client", "its deploy has removed the standby");
    },
    () => project.command("roll back", () => world.projects.rollbackProject("shop", false)),
    async () => {
      await project.command("stop", () => world.projects.switchProject("shop", true));
      await project.pass(random.below(30_000));
      await project.command("start", () => world.projects.switchProject("shop", false));
    },
    () => project.command("move", () => world.volumes.move(id(), { to: pick(world.hosts).name })),
    () => project.drain(someHost()),
    () => project.command("drain with volumes", () => world.volumes.drain(someHost().id, false)),
    () => project.drain(pick(world.hosts), false),
    async () => {
      const [volume, at] = [id(), world.clock.wallMs() - random.below(100_000)];
      project.rewinds.set(volume, 0);
      await project.command(`restore ${volume}`, () => world.backups.restore(volume, { at }));
    },
    async () => {
      const { id: machine, name } = someHost();
      project.note(`transfers to ${name} fail`);
      world.pools.failing.add(machine);
      await project.pass(pick([20_000, 100_000]));
      if (random.chance(0.5)) await fault("power loss");
      world.clock.agenda.at(world.clock.now() + 40_000, () => world.pools.failing.delete(machine));
    },
    async () => {
      const { primary, standby } = project.record ?? {};
      if (!standby) return;
      const others = world.hosts.filter(({ id }) => id !== primary && id !== standby);
      project.note("the standby is replaced, and the first transfers fail");
      for (const { id } of others) world.pools.failing.add(id);
      await project.drain(world.host(standby));
      await project.pass(630_000);
      for (const { id } of others) world.pools.failing.delete(id);
    },
    () => (project.record?.state === "waiting" ? promote() : undefined),
    () => assertSurvives(project),
    () => assertSurvives(project),
    async () => {
      const { standby } = project.record ?? {};
      if (!standby) return;
      project.note(`${project.standby.name} cannot get the next images`);
      world.lacksImages.add(standby);
      // The simulated host loses the images that it has too, which no check can foresee. So the release must bring new ones.
      lastRelease += 1 + random.below(3);
      const refusal = await deploy({ release: lastRelease });
      if (typeof refusal === "string") world.lacksImages.delete(standby);
      await project.pass(pick([3000, 30_000]));
      await assertSurvives(project);
      world.lacksImages.delete(standby);
    },
    () => fault("power loss"),
    () => fault("power loss"),
    () => fault("partition"),
    () => fault("partition"),
    () => fault("slow stops", 60_000),
    () => fault("leader change"),
    () => world.inject({ afterWrites: 1 + random.below(12) }),
  ];
  await deploy({});
  await project.pass(pick([500, 15_000, 15_000]));
  for (let left = 6 + random.below(6); left > 0; left--) {
    await pick(steps)();
    await project.pass(pick([0, 300, 3000, 15_000, 30_000]));
    const { operations } = world.controller;
    const isQuiet = operations.active("restore", "promote").length === 0 && project.writingHosts.length > 0;
    if (!isQuiet || project.catalog.allVolumes().some(({ task }) => task?.phase.endsWith("ing"))) continue;
    await project.pass(2000);
    if (
      project.catalog
        .allVolumes()
        .every(
          (volume) =>
            world.disks.disk(volume.machine, volume).active &&
            world.host(volume.machine).uses(world.disks.disk(volume.machine, volume).active),
        )
    ) {
      project.rewinds.clear();
      project.isPromoting = false;
    }
  }
  await recover(project, file);
  await doPlannedWork(project, random);
}

/** If the status says that the project survives the loss of its primary, it has to. */
async function assertSurvives(project: Project): Promise<void> {
  const { world } = project;
  // The status knows nothing of a fault that is yet to come, or that has just begun.
  if (world.recoveredAt > world.clock.now() || world.writesUntilElection > 0 || !project.record) return;
  if (world.hosts.some(({ stopsSlowly }) => stopsSlowly)) return;
  world.serverNames.push("h2", "h3");
  const status = await project.command("status", () => world.projects.project("shop"));
  world.serverNames.splice(-2);
  const { primary } = project;
  const loss = status.hostLoss?.find(({ host }) => host === primary.name);
  if (loss?.outcome !== "restarts") return;
  project.note(`power loss on ${primary.name}, which the project is said to survive`);
  await world.run(world.inject({ type: "power loss", host: primary.name, afterMs: 0, forMs: 120_000 }));
  await project.pass(110_000);
  const down = loss.services.filter(
    (name) =>
      project.catalog.state(name)?.stable?.replicas &&
      !replicasOf(name, world.controller.cluster).some(isHealthy),
  );
  if (down.length > 0) throw new Violation("does not survive", `${down} has not returned`);
}

/** Once every fault has ended, the project must get a current standby without a command. */
async function recover(project: Project, file: File): Promise<void> {
  const { world } = project;
  project.isWriting = false;
  await project.pass(Math.max(0, world.recoveredAt - world.clock.now()));
  project.isWriting = true;
  world.writesUntilElection = 0;
  for (const host of world.hosts) await project.drain(host, false);
  await project.pass(settleMs / 2);
  const refusal = await project.deploy({ ...file, line: "Standby: 2G" });
  if (typeof refusal === "string") throw new Violation("refused", refusal);
  await project.pass(settleMs);
  const outside = project.catalog
    .allVolumes()
    .filter(({ owner, subvolume }) => !subvolume && project.catalog.state(owner));
  if (
    project.record?.state !== "current" ||
    outside.length > 0 ||
    `${project.writingHosts}` !== project.primary.name
  )
    throw new Violation("no recovery", `the replicas are on ${project.writingHosts}`);
  project.assertAllKept();
}
