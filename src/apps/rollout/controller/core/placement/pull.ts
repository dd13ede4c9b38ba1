/**
 * Before a stop-first rollout stops a container, the hosts of the old replicas fetch the new image. A missing image then fails the
 * rollout with nothing stopped, and a slow pull is no downtime. Each host gets a short-lived unit that only pulls.
 */
import { featureObstacle } from "../../../../../units/core/reservations.ts";
import { architectureIn, buildsKey } from "../../../../spec/model/image.ts";
import { hostName, isHealthy, problemOf, type Replica } from "../observe.ts";
import type { Plan } from "../plan.ts";
import type { Version } from "../records.ts";
import { replacesImageData } from "../slots/image-data.ts";
import { needsOf, stopsFirst } from "../template.ts";

export type PullState =
  | { readonly type: "done" | "pulling" }
  | { readonly type: "failed"; readonly failure: { readonly reason: string; readonly unit: string } };

export function pullImages(plan: Plan, version: Version): PullState {
  const { container } = version.spec;
  const { rollout, pulledFor } = plan.state;
  const { catalog } = plan.cluster;
  const stops = stopsFirst(version, catalog) || replacesImageData(version.spec, catalog);
  if (!container || pulledFor === rollout.id || !stops) return { type: "done" };
  const needs = needsOf(version);
  const hosts = hostsWithout(version, plan).filter((id) => {
    const offer = plan.cluster.table.machines.get(id)?.report.machine.offer;
    const fitsImage = needs.features.every(
      (each) => !architectureIn([each]) || offer?.features.includes(each),
    );
    return fitsImage && !featureObstacle(needs, offer);
  });
  if (hosts.length === 0) return { type: "done" };
  const pulls = plan.pulls.filter((pull) => pull.version === version.version && hosts.includes(pull.pin!));
  const failed = pulls.find(({ health }) => health === "failed");
  if (failed)
    return {
      type: "failed",
      failure: {
        reason: `${hostName(failed.pin!, plan.cluster)}: ${problemOf(failed, plan.cluster)}`,
        unit: failed.name,
      },
    };
  for (const machine of hosts.filter((id) => !pulls.some(({ pin }) => pin === id)))
    plan.create(
      version,
      { machine, pullOnly: true },
      `fetching the image on ${hostName(machine, plan.cluster)}`,
    );
  if (pulls.length === hosts.length && pulls.every(({ health }) => health === "succeeded"))
    plan.set({ pulledFor: rollout.id });
  return { type: "pulling" };
}

/**
 * Grows while a replica or a pull unit receives its image, so that a deadline can start again. It counts thousandths of the image, so
 * neither a trickle nor a false report extends a deadline for ever. Another architecture's image may be larger than the recorded size.
 */
export function pullProgress(units: readonly Replica[], { image }: Version): number {
  if (!image?.size) return 0;
  const thousandths = (bytes = 0): number => Math.floor(1000 * Math.min(bytes / image.size, 2));
  return units.reduce((sum, { report }) => sum + thousandths(report?.pulledBytes), 0);
}

/** The hosts with a healthy replica of another image, if they can take a unit and run podman. */
function hostsWithout(wanted: Version, plan: Plan): string[] {
  const imageOf = (version: Version | undefined): string | undefined =>
    version?.image?.digest ?? `${version?.spec.container?.image} ${buildsKey(version?.builds)}`;
  const serving = plan.replicas.filter((replica) => isHealthy(replica) && !replica.draining);
  const others = serving.filter(({ version }) => imageOf(plan.version(version)) !== imageOf(wanted));
  const hasPodman = (id: string): boolean =>
    plan.cluster.table.machines.get(id)?.report.machine.offer?.features.includes("podman") === true;
  return [...new Set(others.map(({ machine }) => machine!))].filter(hasPodman);
}
