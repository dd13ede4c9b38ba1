import process from "node:process";

/** False with `--long` and without the runner. */
const isShortRun = process.env.TEST_SHORT === "1";

/** The number of cases for an expensive test: a quarter of `full` in a short run. */
export function repetitions(full: number): number {
  return isShortRun ? Math.ceil(full / 4) : full;
}

/** The `skip` option of an expensive variation of a case that every run has. */
export const onlyInLongRuns: string | false = isShortRun && "runs with --long";
