/** Which command runs which test file. `.ci/run` runs the tiers `first` and `rest`, and `--long` adds `long`. */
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

/** CI has no time for these. Each comment says what it runs instead. */
const long = [
  // Nothing: these check a suite's expectations against etcd, and do not test Argosy.
  "test/compat/suite.oracle.test.ts",
  "test/operator/etcd.test.ts",
  // The other files of compat, and executable/drills.test.ts.
  "test/compat/etcdctl-commands.test.ts",
  "test/compat/tls-matrix.test.ts",
  "test/operator/agent.test.ts",
  // The clients for Go and Node, and the simulation of the Go client's retries.
  "test/chaos/go-client.test.ts",
  "test/clients/java.test.ts",
  "test/clients/python.test.ts",
  // The npm package and the container image, for this machine's architecture.
  "test/package/cross-build.test.ts",
  "test/package/release.test.ts",
  // chaos/processes.test.ts, and the simulations of the same faults and edits.
  "test/chaos/lab.test.ts",
  "test/lab/edits.test.ts",
  // PostgreSQL and WordPress in standby and planned, power cuts in standby and demo, and the simulation of failovers.
  "test/lab/examples.test.ts",
  "test/lab/failover.test.ts",
  "test/lab/failover-redis.test.ts",
  "test/lab/history.test.ts",
  "test/lab/month.test.ts",
  // Releases in services, team and planned, and the simulations of projects and slots.
  "test/lab/projects.test.ts",
  "test/lab/slots.test.ts",
  // The unit tests of images, builds, DNS and the balancer.
  "test/lab/docker.test.ts",
  "test/lab/reach.test.ts",
  "test/lab/registry.test.ts",
  // The same scenarios on HAProxy 3, and the machine's HAProxy in proxy-gate, ingress and planned.
  "test/unit/apps/traffic/ingress/proxy.test.ts",
  // The overlay in network, the simulation of the ingress address, and a witness in upgrade/agent-upgrade.test.ts.
  "test/lab/ingress-address.test.ts",
  "test/lab/nat.test.ts",
  "test/lab/network-backends.test.ts",
  "test/lab/network-events.test.ts",
  "test/lab/new-address.test.ts",
  "test/lab/vpn.test.ts",
  // The doctor in firewalls, and the tools' images in ingress and volume-backups.
  "test/lab/doctor.test.ts",
  "test/lab/tool-images.test.ts",
];

const isShort = (file: string): boolean =>
  firstGroups.includes(groupOf(file).name) && costOf(file).cpu <= cpuSecondsMax;

const inCi = testFiles.filter((file) => !long.includes(file));
const first = [...new Set([...inCi.filter(isShort), ...firstFiles])];

export const tiers: Readonly<Record<"first" | "rest" | "long", readonly string[]>> = {
  first,
  rest: inCi.filter((file) => !first.includes(file)),
  long,
};
