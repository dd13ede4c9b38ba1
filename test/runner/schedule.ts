/** Decides which test starts next, and how tests are divided among processes and machines. No I/O. */

export interface Job {
  /** How many lab hosts it boots. A test with hosts mostly waits for them; one without keeps a CPU busy. */
  readonly hosts: number;
}

export interface Machine {
  readonly cpus: number;
  readonly hasSpareCpu: boolean;
}

/** A cluster uses CPU time for as long as it exists, so too many at once add work. Idle clusters may also all turn busy at once. */
const hostsPerCpu = { always: 6, whileSpare: 8 };
const otherJobsPerCpu = { always: 0.5, whileSpare: 2 };

/**
 * Labs start in the order of `queue`, so that a large one is not left for the end. Other tests run beside them and take the spare CPU time.
 * Only when none of those is left does it go to further labs.
 */
export function nextJob<T extends Job>(
  queue: readonly T[],
  running: readonly Job[],
  { cpus, hasSpareCpu }: Machine,
): T | undefined {
  const lab = queue.find(({ hosts }) => hosts > 0);
  const other = queue.find(({ hosts }) => hosts === 0);
  const hosts = running.reduce((sum, job) => sum + job.hosts, 0);
  const hostsMax = cpus * hostsPerCpu[hasSpareCpu && !other ? "whileSpare" : "always"];
  if (lab && (hosts === 0 || hosts + lab.hosts <= hostsMax)) return lab;

  const others = running.filter(({ hosts }) => hosts === 0).length;
  const othersMax = cpus * otherJobsPerCpu[hasSpareCpu ? "whileSpare" : "always"];
  return others < othersMax || running.length < cpus ? other : undefined;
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
