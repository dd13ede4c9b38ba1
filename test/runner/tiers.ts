/** Which command runs which test file. `.ci/run` runs the tiers `first` and `rest`. */
import { costOf } from "./durations.ts";
import { groupOf, testFiles } from "./groups.ts";

/** The first tier has the files of these groups that take little CPU time. */
const firstGroups = ["unit", "scenario", "simulation", "conformance", "fuzz", "compat"];
const cpuSecondsMax = 2;

/** Longer files that run the parts together. They download nothing. */
const firstFiles = [
  "test/architecture.test.ts",
  "test/compat/etcdctl.test.ts",
  "test/conformance/member.test.ts",
  "test/executable/service-commands.test.ts",
  "test/lab/demo.test.ts",
  "test/simulation/edits.test.ts",
  "test/simulation/raft.test.ts",
];

/** These check a suite's expectations against etcd, and do not test Argosy. */
const etcd = ["test/compat/suite.oracle.test.ts", "test/operator/etcd.test.ts"];

const isShort = (file: string): boolean =>
  firstGroups.includes(groupOf(file).name) && costOf(file).cpu <= cpuSecondsMax;

const product = testFiles.filter((file) => !etcd.includes(file));
const first = [...new Set([...product.filter(isShort), ...firstFiles])];

export const tiers: Readonly<Record<"first" | "rest" | "etcd", readonly string[]>> = {
  first,
  rest: product.filter((file) => !first.includes(file)),
  etcd,
};
