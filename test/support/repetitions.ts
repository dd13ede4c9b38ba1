import process from "node:process";

/** The number of random cases for an expensive test: a quarter of `full` in `npm test`, and all with `--long` or without the runner. */
export function repetitions(full: number): number {
  return process.env.TEST_SHORT === "1" ? Math.ceil(full / 4) : full;
}
