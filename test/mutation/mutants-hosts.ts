/** Mutants of the diagnosis and the eviction of faulty hosts. */
import { detectedBy, type Mutant } from "./mutant.ts";

const core = "src/apps/monitoring/health/core";
const simulation = "test/simulation/faulty-hosts.test.ts";

export const hostMutants: readonly Mutant[] = [
  {
    name: "eviction-on-one-report",
    what: "one host's report is enough to call a link broken",
    file: `${core}/diagnosis.ts`,
    find: "return to.checks.links.some(({ peer }) => peer === from.address);",
    replace: "return true;",
    ...detectedBy(simulation, "these evict nothing"),
  },
  {
    name: "eviction-without-standby",
    what: "a primary is cut off although its standbys are unhealthy",
    file: `${core}/evictions.ts`,
    find: "(wasCutOff && hasMajority)",
    replace: "hasMajority",
    ...detectedBy(simulation, "a member is cut off only while its database can do without it"),
  },
  {
    name: "stored-gone-skips-fence",
    what: "a new leader trusts the record for a host with fenced units",
    file: "src/units/core/machine-table.ts",
    find: "!gone || this.#hasFencedUnits(id)",
    replace: "!gone",
    ...detectedBy(simulation, "a new leader knows that a host is gone, but waits for its fence"),
  },
];
