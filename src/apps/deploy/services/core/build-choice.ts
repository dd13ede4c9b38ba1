/** Decides which build a version runs if only the hosts' own podman has its image. */

import { invalid } from "../../../rollout/controller/core/guards.ts";
import { type Cluster, eligibleHosts } from "../../../rollout/controller/core/observe.ts";
import type { Version } from "../../../rollout/controller/core/records.ts";
import { idsMax } from "../../../rollout/controller/core/slots/controller.ts";
import { fits } from "../../../rollout/controller/core/slots/placement.ts";
import { type Build, type HostBuild, shortDigest } from "../../../spec/model/image.ts";
import { keepsData } from "../../../spec/model/mounts.ts";
import { qualifiedImage, type ServiceSpec } from "../../../spec/model/spec.ts";
import type { ImageRequest } from "./image-choice.ts";

export interface BuildChoice {
  readonly builds: readonly Build[] | undefined;
  /** The builds alone are a reason for a new version. */
  readonly hasMoved: boolean;
  readonly warnings: readonly string[];
}

const namedHostsMax = 5;

/** The machines whose builds count. Replicas with data stay where they are. */
export function machinesFor(version: Version, cluster: Cluster): string[] {
  const { spec } = version;
  const present = cluster.catalog.replicasOf(spec.name).flatMap(({ target }) => target ?? []);
  const hasData = keepsData(spec) || cluster.catalog.state(spec.name)?.imageData !== undefined;
  if (hasData && present.length > 0 && present.length === spec.replicas) return present;
  const eligible = eligibleHosts(version, cluster);
  if (eligible.length > 0) return eligible;
  // The replicas start once one of these is available again, for example after a drain.
  return [...cluster.table.machines.keys()].filter((id) => fits(spec, id, cluster));
}

/** Takes the newest build of each architecture. Throws `services.invalid` if the replicas need hosts that have another. */
export function chooseBuilds(
  spec: ServiceSpec,
  running: Version | null | undefined,
  { lookup, pull, isChanged }: ImageRequest,
  machines: () => readonly string[],
): BuildChoice {
  const image = spec.container?.image ?? "";
  const isSameName = qualifiedImage(running?.spec.container?.image ?? "") === qualifiedImage(image);
  const current = isSameName ? running?.builds : undefined;
  const keep = (...warnings: string[]): BuildChoice => ({ builds: current, hasMoved: false, warnings });
  const found = (lookup?.type === "hosts" && lookup.builds) || [];
  const eligible = new Set(found.length > 0 ? machines() : []);
  const usable = found.filter(({ machine }) => eligible.has(machine));
  if (usable.length === 0)
    return current && lookup && (isChanged || pull === "always")
      ? keep(
          `no host of ${spec.name} reported ${image}, so it keeps the running build; check the image there, and deploy with --pull`,
        )
      : keep();
  const newest = newestOf(usable);
  const moved = newest.find((each) => current?.some((build) => differs(build, each)));
  if (!isChanged && !moved) return keep();
  if (!isChanged && pull !== "always") {
    const advice = pull === "never" ? "give it a new tag" : "deploy with --pull";
    return keep(`${image} on ${moved!.host} differs from the running build; ${advice} to roll it out`);
  }
  const others = usable.filter((each) => newest.some((build) => differs(build, each)));
  const warnings = newest.flatMap((build) => differenceText(image, build, others));
  if (warnings[0] && (spec.replicas === "all" || spec.replicas > usable.length - others.length))
    throw invalid(spec, "container.image", `${spec.name}: ${warnings[0]}`);
  const absent = current?.filter(
    (build) => !newest.some(({ architecture }) => architecture === build.architecture),
  );
  return {
    builds: [...newest.map((each) => buildOf(each, found)), ...(absent ?? [])],
    hasMoved: moved !== undefined,
    warnings,
  };
}

function newestOf(found: readonly HostBuild[]): HostBuild[] {
  const sorted = found.toSorted((a, b) => b.createdAt - a.createdAt || a.machine.localeCompare(b.machine));
  return [...Map.groupBy(sorted, ({ architecture }) => architecture).values()].map(([first]) => first!);
}

function differs(one: Build | HostBuild, other: HostBuild): boolean {
  return one.architecture === other.architecture && one.digest !== other.digest;
}

function buildOf({ architecture, digest }: HostBuild, found: readonly HostBuild[]): Build {
  const holders = found.filter((each) => each.digest === digest).slice(0, idsMax);
  return { architecture, digest, ids: Object.fromEntries(holders.map(({ machine, id }) => [machine, id])) };
}

function differenceText(image: string, build: HostBuild, others: readonly HostBuild[]): string[] {
  const hosts = others.filter((each) => differs(build, each)).map(({ host }) => host);
  if (hosts.length === 0) return [];
  return [
    `${image} on ${hosts.slice(0, namedHostsMax).join(", ")} differs from the newest build (${shortDigest(build.digest)} on ${build.host}), so no replica can run there; run agent image push ${image} on the host with the right build, and deploy with --pull`,
  ];
}
