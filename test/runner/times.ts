/** `npm test -- --times`: where the CPU time of the tests went. */
import { groupOf, groups } from "./groups.ts";
import type { FileOutcome } from "./test-run.ts";

const filesShown = 30;

const cpuOf = ({ cpuSeconds, lab }: FileOutcome): number => cpuSeconds + lab.cpuSeconds;

/** Lists the groups, and the files that used most. */
export function describeTimes(outcomes: readonly FileOutcome[], idleSeconds: number): string {
  const inGroups = groups.flatMap((group) => {
    const own = outcomes.filter(({ file }) => groupOf(file) === group);
    return own.length === 0 ? [] : row(`${group.name} (${own.length} files)`, own);
  });
  const files = outcomes.toSorted((a, b) => cpuOf(b) - cpuOf(a)).slice(0, filesShown);
  return [
    `The run took ${Math.round(performance.now() / 1000)} s, and left ${Math.round(idleSeconds)} CPU seconds idle.`,
    "CPU time, the lab hosts' part of it, and wall-clock time, in seconds:",
    ...inGroups,
    row("all", outcomes),
    "",
    ...files.map((outcome) => row(outcome.file, [outcome])),
  ].join("\n");
}

function row(name: string, outcomes: readonly FileOutcome[]): string {
  const column = (of: (outcome: FileOutcome) => number): string =>
    outcomes
      .reduce((sum, outcome) => sum + of(outcome), 0)
      .toFixed(1)
      .padStart(8);
  return `${column(cpuOf)}${column(({ lab }) => lab.cpuSeconds)}${column(({ seconds }) => seconds)}  ${name}`;
}
