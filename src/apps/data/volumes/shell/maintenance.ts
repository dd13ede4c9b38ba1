/** What the leader does about volumes unasked: it ends orphaned tasks, measures sizes, and deletes what failed tasks have left. */
import { AgentError, messageOf } from "../../../../base/errors.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import { within } from "../../../../base/within.ts";
import { namesUnder, recordKeys } from "../../../rollout/controller/core/records.ts";
import { followsRecords } from "../../../rollout/controller/core/slots/placement.ts";
import { isLive } from "../core/groups.ts";
import { type FoundDirectory, recordSurvey } from "../core/survey.ts";
import type { VolumeLeader } from "./leader.ts";
import { failAbandoned } from "./tasks.ts";

const checkMs = 5000;
/** A deploy does not wait longer for a host. */
const findMs = 4000;
const surveyMs = { first: 30_000, period: 3_600_000 } as const;

/** Runs until this agent stops leading. */
export function maintain(leader: VolumeLeader): void {
  const { clock } = leader.modules;
  const due = new Map<string, number>();
  let isSurveying = false;
  const step = async (): Promise<number> => {
    await failAbandoned(leader);
    const { cluster } = leader;
    for (const machine of due.keys())
      if (leader.untidy.has(machine) || !isLive(machine, cluster)) due.delete(machine);
    leader.untidy.clear();
    for (const machine of cluster.table.machines.keys())
      if (!due.has(machine) && isLive(machine, cluster) && followsRecords(machine, cluster))
        due.set(machine, clock.now() + surveyMs.first);
    // One host at a time, because a survey is dropped if another has changed its records meanwhile.
    const [machine] = [...due].find(([, time]) => time <= clock.now()) ?? [];
    if (!isSurveying && machine) {
      isSurveying = true;
      due.set(machine, clock.now() + surveyMs.period);
      void survey(leader, machine, null).finally(() => {
        isSurveying = false;
      });
    }
    return checkMs;
  };
  new TaskLoop({ action: "maintain volumes", step }, { ...leader.modules, signal: leader.signal });
  maintainImageData(leader);
}

/** Lists the volumes that hosts save from an image's VOLUME, without waiting for the hourly survey. */
function maintainImageData(leader: VolumeLeader): void {
  const watched = new Map<string, { owner: string; unit: string; machine: string; surveys: number }>();
  const { catalog } = leader.cluster;
  const watch = (owner: string): void => {
    const recorded = catalog.state(owner)?.imageData;
    if (!recorded) return;
    // The replicas of a deploy that fails are never recorded.
    const running = catalog.replicasOf(owner).map(({ name, target }) => ({ unit: name, machine: target }));
    for (const { unit, machine } of [...recorded, ...running])
      if (machine) watched.set(`${unit} ${machine}`, { owner, unit, machine, surveys: 0 });
  };
  for (const service of catalog.names) watch(service);
  leader.controller.onRecords((keys) => {
    for (const service of namesUnder(recordKeys.state(""), keys)) watch(service);
  });
  const step = async (): Promise<number> => {
    for (const [key, left] of watched) {
      const isUp = isLive(left.machine, leader.cluster) && followsRecords(left.machine, leader.cluster);
      const mayRun =
        catalog.registry.releases.has(left.unit) ||
        catalog.registry.units.get(left.unit)?.target === left.machine;
      const isRecorded = catalog
        .state(left.owner)
        ?.imageData?.some(({ unit, machine }) => unit === left.unit && machine === left.machine);
      if (isRecorded || (isUp && mayRun)) continue;
      // The first survey can come before the host has seen the record change.
      if (!isUp || ++left.surveys === 2) watched.delete(key);
      if (isUp) await survey(leader, left.machine, left.owner);
    }
    return checkMs;
  };
  new TaskLoop({ action: "maintain volumes", step }, { ...leader.modules, signal: leader.signal });
}

/** Records the volumes that live hosts have and the store does not know, without measuring them. */
export async function findVolumes(leader: VolumeLeader): Promise<void> {
  const { hosts, clock } = leader.modules;
  const { cluster } = leader;
  const { catalog } = cluster;
  const { revision } = catalog.registry;
  const machines = [...cluster.table.machines.keys()].filter(
    (id) => isLive(id, cluster) && followsRecords(id, cluster),
  );
  const reports = await Promise.all(
    machines
      .sort()
      .map((id) => within(clock, findMs, (signal) => hosts.survey(id, null, signal, false)).catch(() => [])),
  );
  const isUnknown = ({ owner, name, state }: FoundDirectory): boolean =>
    state === "active" &&
    catalog.volumesRevision(owner) <= revision &&
    !catalog.volumes(owner)?.volumes.some((each) => each.name === name);
  for (const [index, unknown] of reports.map((found) => found.filter(isUnknown)).entries())
    for (const found of Map.groupBy(unknown, ({ owner }) => owner).values())
      await leader.update((change) => recordSurvey(change, machines[index]!, found));
}

/** Logs its failure, because the next survey repeats it. */
export async function survey(leader: VolumeLeader, machine: string, owner: string | null): Promise<void> {
  const { hosts, logger } = leader.modules;
  const { signal } = leader;
  const { revision } = leader.cluster.catalog.registry;
  try {
    for (const [name, found] of Map.groupBy(
      await hosts.survey(machine, owner, signal),
      (each) => each.owner,
    )) {
      const leftovers = await leader.update(
        (change) =>
          change.cluster.catalog.volumesRevision(name) > revision ? [] : recordSurvey(change, machine, found),
        { onFullDisk: "automatic" },
      );
      for (const directory of leftovers) await hosts.delete({ ...directory, machine }, "staged", signal);
    }
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof AgentError)) throw error;
    logger.warn({ machine, problem: messageOf(error) }, "failed to measure the volumes of a host");
  }
}
