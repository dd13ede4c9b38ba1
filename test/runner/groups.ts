/** The test folders: what each holds, how its files run beside others. */
import { glob } from "node:fs/promises";
import { root } from "../../build/platform.ts";

export interface Group {
  readonly name: string;
  readonly about: string;
  readonly patterns: readonly string[];
  /** How many files share a process: loading tap and the sources takes longer than many of them. Needs tests that leave nothing behind. */
  readonly filesPerProcess: number;
  /** Whether its tests run dist/agent. */
  readonly needsExecutable: boolean;
}

/** Files that keep all processors busy by themselves; any other counts as one. */
export const wide: ReadonlySet<string> = new Set(["test/simulation/cluster.test.ts"]);

/** Long ones first: what is short fills the gaps at the end. */
export const groups: readonly Group[] = [
  group("simulation", "many agents, virtual time, seeded faults"),
  group("operator", "test/operator/tasks.md, run with Debian's etcd and with dist/agent", {
    needsExecutable: true,
  }),
  group("clients", "client libraries of others: npm etcd3, Go, Python, Java"),
  group("upgrade", "dist/agent beside the released build: its data, its cluster, its interfaces", {
    needsExecutable: true,
  }),
  group("lab", "several hosts as network namespaces; root", { needsExecutable: true }),
  group("chaos", "real processes under every fault; in the lab where root", { needsExecutable: true }),
  group("executable", "dist/agent in a minimal root, and the drills of docs/guide/disaster-recovery.md", {
    needsExecutable: true,
  }),
  group("compat", "real clients, and a real etcd as the oracle", {
    filesPerProcess: 4,
    needsExecutable: true,
  }),
  group("mutation", "broken variants of the source, each to be noticed by a simulation"),
  group("conformance", "suites that every implementation of a port must pass", { filesPerProcess: 4 }),
  group("fuzz", "damaged input of every kind, seeded", { filesPerProcess: 5 }),
  group("unit", "parts by themselves, and the direction of imports", {
    patterns: ["test/*.test.ts", "test/harness/**/*.test.ts"],
    filesPerProcess: 12,
  }),
  group("scenario", "stories: what raft does, event by event"),
];

function group(name: string, about: string, options: Partial<Omit<Group, "name" | "about">> = {}): Group {
  const { patterns = [], filesPerProcess = 1, needsExecutable = false } = options;
  return {
    name,
    about,
    patterns: [...patterns, `test/${name}/**/*.test.ts`],
    filesPerProcess,
    needsExecutable,
  };
}

/** The files of a group, in a fixed order. */
export async function filesOf(group: Group): Promise<string[]> {
  const files: string[] = [];
  for await (const file of glob([...group.patterns], { cwd: root })) files.push(file);
  return files.sort();
}

/**
 * What `words` select: names of groups, or paths of test files (which run in the group they belong to); all groups when
 * there are none. Throws on a word that is neither.
 */
export async function select(words: readonly string[]): Promise<Array<{ group: Group; files: string[] }>> {
  const selection: Array<{ group: Group; files: string[] }> = [];
  const unknown = new Set(words);
  for (const group of groups) {
    const files = await filesOf(group);
    const named = words.length === 0 || unknown.delete(group.name);
    const chosen = named ? files : files.filter((file) => unknown.delete(file));
    if (named || chosen.length > 0) selection.push({ group, files: chosen });
  }
  const names = groups.map(({ name }) => name).join(", ");
  if (unknown.size > 0)
    throw new Error(`no tests are called ${[...unknown].join(", ")}: give files, or ${names}`);
  return selection;
}
