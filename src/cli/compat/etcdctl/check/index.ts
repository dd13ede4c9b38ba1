/** `etcdctl check`. */
import { type Group, text, yes } from "../command.ts";

const common = (name: string) => [
  text("load", "s, m, l or xl: how much", "s"),
  text("prefix", "where its keys go; there must be none", `/etcdctl-check-${name}/`),
  yes("auto-compact", "forget the revisions that it made"),
  yes("auto-defrag", "give the room back afterwards"),
];

export const check: Group = {
  name: "check",
  summary: "Whether the cluster can carry a load",
  flags: [],
  examples: [["check perf --load m", "1,000 writes a second for a minute"]],
  commands: [
    {
      name: "perf",
      takes: "",
      summary: "Write for a minute at a fixed rate, and judge rate and delays",
      flags: common("perf"),
      examples: [["check perf", "150 writes a second; do not run it beside real work"]],
      load: async () => (await import("./perf.ts")).handlePerf,
    },
    {
      name: "datascale",
      takes: "",
      summary: "Write many keys to the first endpoint, and show how much memory that takes",
      flags: common("datascale"),
      examples: [["check datascale --load m", "100,000 keys"]],
      load: async () => (await import("./data-scale.ts")).handleDataScale,
    },
  ],
};
