/** Mutants of standbys: one for each rule of test/simulation/standby. */
import { detectedBy, type Mutant } from "./mutant.ts";

const standby = "src/apps/data/volumes/standby";
const simulated = { judge: "standby", seedsMax: 200 } as const;

export const standbyMutants: readonly Mutant[] = [
  {
    name: "standby-without-fence",
    what: "a project fails over although its replicas have no fence",
    file: `${standby}/core/plan.ts`,
    find: "if (!isFenced)",
    replace: "if (false)",
    ...simulated,
    failure: /^(two generations|step back)/,
  },
  {
    name: "standby-without-last-round",
    what: "a drain promotes the copy from before the replicas stopped",
    file: `${standby}/shell/handover.ts`,
    find: "const snapshot = await this.#rounds.copy(task.volumes[0]!.task!.to, task);",
    replace: "const snapshot = newestOf(await this.#inspect(task.volumes[0]!.task!.to))?.name ?? null;",
    ...simulated,
    failure: /^(step back|deleted)/,
  },
  {
    name: "standby-of-any-age",
    what: "a copy that is minutes behind is promoted without a command",
    file: `${standby}/shell/handover.ts`,
    find: "if (obstacle !== null) throw conflict(obstacle);",
    replace: "",
    ...detectedBy("test/simulation/standby.test.ts", "these cases wait for a promotion"),
  },
  {
    name: "standby-never-admitted",
    what: "a project is said to survive although its standby lacks the images",
    file: `${standby}/shell/admission.ts`,
    find: "await leader.pullImages(machine, volumes, signal);",
    replace: "",
    ...simulated,
    failure: /^does not survive/,
  },
  {
    name: "standby-deletes-last-copy",
    what: "a former standby's pool is deleted before the new one has a copy",
    file: `${standby}/core/plan.ts`,
    find: 'if (!isUnused && (record.state !== "current" || troubledMs > 2 * standbyTimings.round)) return;',
    replace: "",
    ...simulated,
    failure: /^last copy/,
  },
];
