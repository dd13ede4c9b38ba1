/** Which command runs which test file. `.ci/run` runs the tiers `first` and `rest`. */
import { groupOf, testFiles } from "./groups.ts";

const firstGroups = ["unit", "scenario", "simulation", "conformance", "fuzz", "compat"];
/** One multi-host test each for units, the overlay and services. They download nothing. */
const firstLabFiles = ["test/lab/units.test.ts", "test/lab/network.test.ts", "test/lab/reach.test.ts"];
/** These check a suite's expectations against etcd, and do not test Argosy. */
const etcd = ["test/compat/suite.oracle.test.ts", "test/operator/etcd.test.ts"];

const product = testFiles.filter((file) => !etcd.includes(file));
const first = [...product.filter((file) => firstGroups.includes(groupOf(file).name)), ...firstLabFiles];

export const tiers: Readonly<Record<"first" | "rest" | "etcd", readonly string[]>> = {
  first,
  rest: product.filter((file) => !first.includes(file)),
  etcd,
};
