/** Random faults that overlap, on a project whose route waits for its standby. */
import { hasAnsweredWrites } from "../../../src/apps/rollout/controller/core/standby/fast-failover.ts";
import { seededRandom } from "../../support/random.ts";
import { Violation } from "../edits/events.ts";
import { faultKinds, GatedProject } from "./gated.ts";
import type { Project } from "./project.ts";

/** Rejects with Violation, whose message ends with the steps. */
export async function runFailoverSequence(seed: number, root: string): Promise<Project> {
  const gated = await GatedProject.start(root);
  const { project } = gated;
  try {
    await takeSteps(gated, seededRandom(seed));
    return project;
  } catch (error) {
    const rule = error instanceof Violation ? error.rule : "exception";
    const detail = error instanceof Violation ? error.message.slice(rule.length + 2) : error.stack;
    throw new Violation(rule, [detail, ...project.log, JSON.stringify(project.record)].join("\n"));
  }
}

async function takeSteps(gated: GatedProject, random): Promise<void> {
  const { project } = gated;
  const { world } = project;
  const pick = (items) => items[random.below(items.length)];
  const someHost = () =>
    world.host(
      pick([project.record.primary, project.record.primary, project.record.standby]) ?? pick(world.hosts).id,
    );
  const fault = () =>
    gated.fault(pick(faultKinds), someHost(), pick([500, 2500, 4200, 6000, 12_000, 45_000]));
  const command = (send) => async () => gated.hasMajority && (await send());
  const steps = [
    fault,
    fault,
    fault,
    fault,
    async () => {
      await fault();
      gated.loseMajority(1500);
    },
    () => {
      const lateShare = pick([0, 0.02, 0.3]);
      project.note(`${lateShare} of the messages are late`);
      world.delayMs = () => (random.chance(lateShare) ? random.below(6000) : 5);
    },
    () => {
      world.roundMs = pick([30, 30, 900, 2900, 5000]);
      project.note(`a round takes ${world.roundMs} ms`);
    },
    command(() => gated.deploy({ line: pick(["", ", Replication: async"]), release: 1 + random.below(2) })),
    command(() =>
      project.command("move", () => world.volumes.move("db.shop/db", { to: pick(world.hosts).name })),
    ),
    command(() => project.command("promote", () => world.volumes.promote("db.shop/db", {}))),
  ];
  for (let left = 8 + random.below(6); left > 0; left--) {
    await pick(steps)();
    await gated.pass(pick([0, 300, 2000, 3500, 4500, 8000, 25_000]));
  }
  world.delayMs = () => 5;
  world.roundMs = 30;
  while (!gated.isCalm) await gated.pass(5000);
  await gated.pass(20_000);
  await gated.deploy({ release: 3 });
  for (let left = 30; left > 0 && !(hasAnsweredWrites(project.record) && gated.running.length === 1); left--)
    await gated.pass(5000);
  if (!hasAnsweredWrites(project.record) || gated.running[0] !== project.primary)
    throw new Violation("no recovery", `it runs on ${gated.running.map(({ name }) => name)}`);
}
