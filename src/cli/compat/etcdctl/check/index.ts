/** `etcdctl check`. */
import { type Group, text, yes } from "../command.ts";

const common = (name: string) => [
  text("load", "Workload size: s, m, l or xl", "s"),
  text("prefix", "Prefix for the test keys; it must contain no keys", `/etcdctl-check-${name}/`),
  yes("auto-compact", "Compact the key history after the test"),
  yes("auto-defrag", "Defragment the servers after the test"),
];

export const check: Group = {
  name: "check",
  summary: "Run load tests against the cluster",
  examples: [["check perf --load m", "Test 1,000 writes per second for one minute"]],
  commands: [
    {
      name: "perf",
      summary: "Write at a fixed rate for one minute, and check throughput and latency",
      flags: common("perf"),
      examples: [["check perf", "Test 150 writes per second; avoid running this beside production traffic"]],
      load: async () => (await import("./perf.ts")).handlePerf,
    },
    {
      name: "datascale",
      summary: "Write many keys to the first endpoint, and report the memory used",
      flags: common("datascale"),
      examples: [["check datascale --load m", "Measure the memory used by 100,000 keys"]],
      load: async () => (await import("./data-scale.ts")).handleDataScale,
    },
  ],
};
