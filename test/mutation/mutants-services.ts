/** Mutants of the service controller. The checks are in test/simulation/cluster/deployer.ts. */
import type { Mutant } from "./mutant.ts";

const core = "src/apps/services/core";
const controller = "test/unit/apps/services/shell/controller.test.ts";
const volumes = "test/unit/apps/volumes/volumes.test.ts";

const failoverMutants = [
  {
    name: "spare-without-probe",
    what: "a host whose agent restarts counts as unreachable",
    file: "src/units/shell/host-prober.ts",
    find: "url && (await http.isUnreachable(url, probeMs))",
    replace: "url && http",
  },
  {
    name: "spare-stampede",
    what: "replicas get spares however many hosts are silent",
    file: "src/units/core/silent-hosts.ts",
    find: "areMany: silent.length > silentMaxOf(total)",
    replace: "areMany: false",
  },
  {
    name: "spare-for-every-flap",
    what: "a flapping host gets new spares each time",
    file: "src/units/core/silent-hosts.ts",
    find: "return failures === 0 ||",
    replace: "return failures >= 0 ||",
  },
  {
    name: "spare-and-move",
    what: "the engine moves a replica that already has a spare",
    file: "src/units/core/engine.ts",
    find: "if (this.#placement.hasSpare(unit.name)) return undefined;",
    replace: "",
  },
].map((mutant) => ({ ...mutant, judge: "failover" as const, seedsMax: 3 }));

export const serviceMutants: readonly Mutant[] = [
  {
    name: "rollout-below-bound",
    test: { file: controller, title: "a host port makes a rollout stop first" },
    what: "a rollout removes one replica more than its bound allows",
    file: `${core}/converge.ts`,
    find: "stableOthers < floor ||",
    replace: "stableOthers + 1 < floor ||",
  },
  {
    name: "rollout-trusts-unproven",
    what: "a replica counts as available before it has been healthy for HealthyFor=",
    file: `${core}/converge.ts`,
    find: 'boolean => health === "stable";',
    replace: 'boolean => health === "stable" || health === "healthy";',
  },
  {
    name: "rollout-trusts-silent-host",
    what: "the last report of a silent host counts as the present state",
    file: `${core}/observe.ts`,
    find: 'const reported =\n    condition === "live"',
    replace: 'const reported =\n    condition !== "gone"',
  },
  {
    name: "rollout-ignores-stopping",
    what: "a stop-first rollout starts a replica while the old one may still run",
    file: `${core}/converge.ts`,
    find: "if (stopFirst && plan.hasStopping) return;",
    replace: "",
  },
  {
    name: "rollout-without-deadline",
    test: { file: controller, title: "OnFailure=pause holds both versions" },
    what: "a rollout waits forever for a replica that never becomes healthy",
    file: `${core}/rollout.ts`,
    find: "else if (!isPastDeadline(plan, version)) return;",
    replace: "else if (plan) return;",
  },
  {
    name: "deploy-commits-alone",
    what: "a service counts as deployed before the others of its deploy have succeeded",
    file: `${core}/rollout.ts`,
    find: 'rollout.phase === "ready" && unfinished.length === 0',
    replace: 'rollout.phase === "ready"',
  },
  {
    name: "stop-without-confirmation",
    what: "a replica is stopped before every host has removed it from its balancer",
    file: `${core}/traffic.ts`,
    find: "if (!isOverdue && !isConfirmed)",
    replace: "if (!plan)",
  },
  {
    name: "traffic-before-healthy",
    what: "a replica gets traffic while it is still starting",
    file: `${core}/traffic.ts`,
    find: "|| isAdopted",
    replace: '|| replica.health === "starting"',
  },
  {
    name: "update-repeats-failed-image",
    what: "an automatic update tries a digest again after its rollout has failed",
    file: "src/apps/images/shell/updates.ts",
    find: "wasTried(pin.digest, state, catalog)",
    replace: "!(state && catalog)",
  },
  {
    name: "tick-not-claimed",
    test: { file: controller, title: "a scheduled job runs each tick" },
    what: "a job's tick is started without being recorded",
    file: `${core}/job.ts`,
    find: "plan.set({ lastTick: tick });",
    replace: "",
  },
  {
    name: "replica-not-tied",
    what: "a job or a replica with a volume is moved when its host is lost",
    file: `${core}/template.ts`,
    find: 'return spec.mode === "job" || keepsData(spec);',
    replace: "return false;",
  },
  {
    name: "volume-two-writers",
    test: { file: "test/unit/apps/replicas/volume-gate.test.ts", title: "other replicas decide" },
    what: "a host starts a replica while its predecessor still has the volume",
    file: "src/apps/replicas/core/volume-gate.ts",
    find: "for (const other of running) {",
    replace: "for (const other of running.slice(0, 0)) {",
  },
  {
    name: "volume-host-forgotten",
    judge: "edits" as const,
    what: "the replacement of a replica may start on any host",
    file: `${core}/slots/placement.ts`,
    find: "if (spec.volumes.length === 0) return undefined;",
    replace: "if (spec.volumes.length >= 0) return undefined;",
  },
  {
    name: "volume-wrong-instance",
    judge: "edits" as const,
    what: "scaling down keeps the last volumes instead of the first",
    file: `${core}/slots/placement.ts`,
    find: "? 1 : slot;",
    replace: "? 1 : Number(spec.replicas) === 1 ? (this.records.instances(mount).at(-1)?.slot ?? 1) : slot;",
  },
  {
    name: "volume-path-not-data",
    what: "the host path of a single replica does not tie it to its host",
    file: "src/apps/spec/mounts.ts",
    find: "includes(mount) && !failsOver(spec)",
    replace: "includes(mount) && failsOver(spec)",
  },
  {
    name: "volume-move-without-last-pass",
    test: { file: volumes, title: "a move copies what the replica writes" },
    what: "a move loses what was written during the live pass",
    file: "src/apps/volumes/shell/operations.ts",
    find: "await pass(true);",
    replace: "",
  },
  {
    name: "volume-outdated-copy",
    what: "a volume that returns to a host uses the copy that it left there",
    file: "src/apps/volumes/core/tasks.ts",
    find: "generation: id };",
    replace: "generation: 0 };",
  },
  {
    name: "volume-replaced-data-deleted",
    test: { file: volumes, title: "a removed service leaves its data only when it is told to" },
    what: "starting empty deletes the old data",
    file: "src/apps/volumes/shell/leader.ts",
    find: "await this.settle(machine, volumes);",
    replace:
      'for (const volume of volumes) await this.#tidy(machine, (limit) => hosts.delete({ ...volume, machine }, "any", limit));',
  },
  {
    name: "volume-task-never-ends",
    what: "a new leader leaves the replicas of an interrupted task stopped",
    file: "src/apps/volumes/shell/maintenance.ts",
    find: "await leader.failOrphans();",
    replace: "",
  },
  ...failoverMutants,
].map((mutant) => ({ judge: "services" as const, seedsMax: 100, ...mutant }));
