/** Mutants of volume binding, handover, primaries, bad releases and the confinement of deployers. */
import { detectedBy, type Mutant } from "./mutant.ts";

const core = "src/apps/services/core";
const slots = "test/unit/apps/volumes/slots.test.ts";
const replicaSet = "test/unit/apps/services/replica-set.test.ts";
const badRelease = "test/unit/apps/services/shell/bad-release.test.ts";
const deployers = "test/unit/apps/services/shell/deployers.test.ts";
const randomEdits = { judge: "edits", seedsMax: 400 } as const;

export const deployMutants: readonly Mutant[] = [
  {
    name: "binding-ignores-rename",
    what: "a renamed service gets a new volume",
    file: `${core}/slots/binding.ts`,
    find: "onlyOwnerOf(free, claimants.length, spec, catalog) ??",
    replace: "",
    ...randomEdits,
    failure: /^empty start/,
  },
  {
    name: "binding-only-warns",
    what: "a reader of a host path gets a warning and an empty directory on another host",
    file: `${core}/slots/binding.ts`,
    find: 'return mount.source !== "/" &&',
    replace: 'return !mount.readOnly && mount.source !== "/" &&',
    ...randomEdits,
    failure: /^empty start: .* in \/srv\//,
  },
  {
    name: "binding-forgets-sharing",
    what: "a shared volume becomes per-replica when a file no longer states its kind",
    file: `${core}/slots/binding.ts`,
    find: "?.mount.sharing ?? directories[0]?.sharing;",
    replace: "?.mount.sharing;",
    ...detectedBy(slots, "the sharing of a volume changes only when the file says so"),
  },
  {
    name: "handover-not-awaited",
    what: "a renamed service gets a replica before the old service has stopped",
    file: `${core}/slots/handover.ts`,
    find: "[...new Set([...plan.state.rollout.peers, ...users])].some(mayWrite);",
    replace: "false;",
    ...detectedBy(slots, "a renamed service gets data after the old one has stopped"),
  },
  {
    name: "handover-never-begins",
    what: "the old writer keeps its volume while it waits for the service that takes it over",
    file: `${core}/slots/handover.ts`,
    find: "goal?.spec.replicas !== 0 && contested(",
    replace: "goal?.spec.replicas === 0 && contested(",
    ...detectedBy(slots, "data is handed to a service that the old writer depends on"),
  },
  {
    name: "handover-shares-with-all",
    what: "a new version may write beside every earlier writer of its volume",
    file: `${core}/slots/handover.ts`,
    find: "others.filter((other) => isBystander(other.spec.name) || writesBeside(other));",
    replace: "others;",
    ...randomEdits,
    failure: /^two writers/,
  },
  {
    name: "primary-stays-after-demotion",
    what: "a primary that fails its check keeps the traffic until another passes",
    file: `${core}/primary.ts`,
    find: "const listed = possible.find(",
    replace: "const listed = candidates.find(",
    ...detectedBy(replicaSet, "traffic follows the primary"),
  },
  {
    name: "primary-rival-takes-over",
    what: "a second primary gets the traffic when the agent of the first stops",
    file: `${core}/primary.ts`,
    find: "passes(replica) && !known.includes(replica.name)",
    replace: "passes(replica)",
    ...detectedBy(replicaSet, "a second primary gets no traffic when the agent of the first stops"),
  },
  {
    name: "release-blames-starting-database",
    what: "failed health checks roll a deploy back while its database is still starting",
    file: `${core}/bad-release.ts`,
    find: "if (awaitsStart(plan, version)) return null;",
    replace: "",
    ...detectedBy(badRelease, "a database that is starting is neither rolled back nor replaced"),
  },
  {
    name: "release-ends-before-counts",
    what: "a short rollout succeeds before its failed requests are reported",
    file: `${core}/bad-release.ts`,
    find: "if (expectsCounts && all.requests === 0 && !isLate) {",
    replace: "if (expectsCounts && all.requests === 0 && isLate) {",
    ...detectedBy(badRelease, "a short rollout with late failures is rolled-back"),
  },
  {
    name: "confinement-skips-rollback",
    what: "a deployer can roll back to an operator's privileged version",
    file: `${core}/confinement.ts`,
    find: "version ?? catalog.version(state.name, state.target.version);",
    replace: "catalog.version(state.name, state.stable?.version) ?? version;",
    ...detectedBy(deployers, "what an operator deployed"),
  },
  {
    name: "confinement-compares-whole-routes",
    what: "a deployer can add a path to another project's host name",
    file: `${core}/confinement.ts`,
    find: "hostsOverlap(route, other)",
    replace: "routeId(route) === routeId(other)",
    ...detectedBy(deployers, "a deployer reaches neither the host nor another project"),
  },
  {
    name: "confinement-forgets-one-offs",
    what: "a deployer can change a secret that a privileged one-off replica still uses",
    file: `${core}/confinement.ts`,
    find: "...catalog.unitsOf(name).map(({ requirements }) => requirements.replica?.version),",
    replace: "",
    ...detectedBy(deployers, "a one-off replica of an earlier version keeps its secrets protected"),
  },
];
