/** Decides which test starts next, and how tests are divided among processes and machines. No I/O. */

export interface Job {
  /** How many lab hosts it boots. A test with hosts mostly waits for them; one without keeps a CPU busy. */
  readonly hosts: number;
}

export interface Machine {
  readonly cpus: number;
  readonly hasSpareCpu: boolean;
}

/** Jobs that wait, for example for a shared build, may all turn busy at once. */
const perCpuMax = { hosts: 7, otherJobs: 2 };

/**
 * Orders the jobs so that the labs are spread over the whole run, where other tests fill their waits. Of each kind the longest come first,
 * so that the short ones fill the gaps at the end.
 */
export function inOrder<T extends Job & { readonly seconds: number }>(jobs: readonly T[]): T[] {
  const longestFirst = jobs.toSorted((a, b) => b.seconds - a.seconds);
  const shareBefore = new Map<T, number>();
  for (const kind of Map.groupBy(longestFirst, ({ hosts }) => hosts > 0).values()) {
    const total = kind.reduce((sum, { seconds }) => sum + seconds, 0);
    let before = 0;
    for (const job of kind) {
      shareBefore.set(job, before / total);
      before += job.seconds;
    }
  }
  return longestFirst.sort((a, b) => shareBefore.get(a)! - shareBefore.get(b)!);
}

/**
 * Beyond one job for each CPU, a job starts only when CPU time is spare. A cluster uses CPU time for as long as it exists, so a machine
 * with too many at once has more work to do. A lab never overtakes another, so that a large one is not left for the end.
 */
export function nextJob<T extends Job>(
  queue: readonly T[],
  running: readonly Job[],
  { cpus, hasSpareCpu }: Machine,
): T | undefined {
  if (running.length >= cpus && !hasSpareCpu) return undefined;
  const hosts = running.reduce((sum, job) => sum + job.hosts, 0);
  const others = running.filter((job) => job.hosts === 0).length;
  const lab = queue.find((job) => job.hosts > 0);
  const fits = (job: T): boolean =>
    job.hosts === 0
      ? others < cpus * perCpuMax.otherJobs
      : job === lab && (hosts === 0 || hosts + job.hosts <= cpus * perCpuMax.hosts);
  return queue.find(fits);
}

/** Divides the files into `count` parts of about equal weight. */
export function divide(
  files: readonly string[],
  count: number,
  weightOf: (file: string) => number,
): string[][] {
  const parts = Array.from({ length: count }, () => ({ files: [] as string[], weight: 0 }));
  for (const file of files.toSorted().sort((a, b) => weightOf(b) - weightOf(a))) {
    const lightest = parts.reduce((one, other) => (other.weight < one.weight ? other : one));
    lightest.files.push(file);
    lightest.weight += weightOf(file);
  }
  return parts.map((part) => part.files.sort());
}

export interface Shard {
  /** From 1. */
  readonly index: number;
  readonly count: number;
}

/** Parses `2/4`. Returns null for anything else. */
export function parseShard(text: string): Shard | null {
  const [, index = 0, count = 0] = /^(\d{1,2})\/(\d{1,2})$/.exec(text)?.map(Number) ?? [];
  return index >= 1 && index <= count ? { index, count } : null;
}
