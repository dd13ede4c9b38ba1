/** The test folders: what each holds, how its files run beside others. */
import { globSync } from "node:fs";
import { root } from "../../build/platform.ts";

export interface Group {
  readonly name: string;
  readonly about: string;
  /** How many files share a process: loading tap and the sources takes longer than many of them. Needs tests that leave nothing behind. */
  readonly filesPerProcess: number;
  /** Whether its tests run dist/agent. */
  readonly needsExecutable: boolean;
}

export const groups: readonly Group[] = [
  group("simulation", "simulated clusters in virtual time with seeded faults"),
  group("operator", "test/operator/tasks.md, run with Debian's etcd and with dist/agent", {
    needsExecutable: true,
  }),
  group("clients", "third-party client libraries: npm etcd3, Go, Python, Java"),
  group("upgrade", "data, cluster and interface compatibility with the previous release", {
    needsExecutable: true,
  }),
  group("package", "npm installs, the .deb, the arm64 build and the container image; requires root", {
    needsExecutable: true,
  }),
  group("lab", "multi-host tests in network namespaces; requires root", {
    needsExecutable: true,
  }),
  group("chaos", "fault injection on real processes; uses the lab when run as root", {
    needsExecutable: true,
  }),
  group(
    "executable",
    "dist/agent in a minimal root file system, and the drills of docs/guide/compat/recovery.md",
    {
      needsExecutable: true,
    },
  ),
  group("compat", "real clients, with a real etcd as the oracle", {
    filesPerProcess: 4,
    needsExecutable: true,
  }),
  group("mutation", "source mutants that the simulations must detect"),
  group("conformance", "suites that every implementation of a port must pass", { filesPerProcess: 4 }),
  group("fuzz", "seeded fuzzing with malformed input", { filesPerProcess: 5, needsExecutable: true }),
  group("unit", "unit tests and import rules", {
    filesPerProcess: 40,
  }),
  group("scenario", "Raft scenarios, checked event by event"),
];

function group(name: string, about: string, options: Partial<Omit<Group, "name" | "about">> = {}): Group {
  return {
    name,
    about,
    filesPerProcess: 1,
    needsExecutable: false,
    ...options,
  };
}

/** All files that the runner knows, in a fixed order. The tests of the tree and of the test tools belong to the group `unit`. */
export const testFiles: readonly string[] = globSync(
  [
    "test/*.test.ts",
    ...["harness", ...groups.map(({ name }) => name)].map((name) => `test/${name}/**/*.test.ts`),
  ],
  { cwd: root },
).sort();

export function groupOf(file: string): Group {
  const named = (wanted: string | undefined) => groups.find(({ name }) => name === wanted);
  return named(file.split("/")[1]) ?? named("unit")!;
}
