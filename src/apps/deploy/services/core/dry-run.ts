/** Where the replicas of a deploy would go. */
import type { Unit } from "../../../../units/core/registry.ts";
import { byFrequency } from "../../../rollout/controller/core/members/replica-set.ts";
import { siblingNames } from "../../../rollout/controller/core/members/siblings.ts";
import {
  type Cluster,
  eligibleHosts,
  hostName,
  obstaclesText,
} from "../../../rollout/controller/core/observe.ts";
import { autoReplacements } from "../../../rollout/controller/core/placement/rebalance.ts";
import { type Target, type Version, withReplicas } from "../../../rollout/controller/core/records.ts";
import { hostOfSlot, replacesImageData } from "../../../rollout/controller/core/slots/image-data.ts";
import type { Placement } from "../../../rollout/controller/core/slots/placement.ts";
import { stopFirstAdvice, stopsFirst, trialUnit } from "../../../rollout/controller/core/template.ts";
import type { ServiceChange } from "../../../rollout/controller/core/views/views.ts";

interface Draft {
  readonly version: Version;
  readonly action: ServiceChange["action"];
  readonly replicas: Target["replicas"];
}

export function placementsOf(
  drafts: readonly Draft[],
  placement: Placement,
): Map<Draft, ServiceChange["placement"]> {
  const { cluster } = placement;
  const replaced = drafts.flatMap(({ version }) => cluster.catalog.replicasOf(version.spec.name));
  const without = [...new Set([...replaced.map(({ name }) => name), ...autoReplacements(cluster)])];
  const units: Unit[][] = [];
  const specs = drafts.map(({ version }) => version.spec);
  const siblingHosts = ({ spec }: Version): string[] => {
    const siblings = siblingNames(spec, specs);
    const isSibling = units.flatMap((each, index) => each.map(() => siblings.includes(specs[index]!.name)));
    const places = isSibling.includes(true)
      ? cluster.engine.tryPlacing({ units: units.flat(), without })
      : [];
    return byFrequency(places.flatMap(({ machine }, index) => (isSibling[index] && machine) || []));
  };
  for (const { version, replicas } of drafts) {
    const hosts = replicas === "all" ? eligibleHosts(version, cluster) : [];
    const length = replicas === "all" ? hosts.length : replicas;
    const avoid = siblingHosts(version);
    const machineOf = (index: number): string | undefined =>
      hosts[index] ?? hostOfSlot(withReplicas(version, replicas).spec, index + 1, placement);
    units.push(
      Array.from({ length }, (_, index) => trialUnit(version, index, { machine: machineOf(index), avoid })),
    );
  }
  const places = cluster.engine.tryPlacing({ units: units.flat(), without }).map(({ machine, verdicts }) => ({
    host: machine && hostName(machine, cluster),
    problem: machine ? null : obstaclesText(verdicts, cluster),
  }));
  return new Map(
    drafts.map((draft, index) => [
      draft,
      [...places.splice(0, units[index]!.length), ...surgeProblem(draft, cluster)],
    ]),
  );
}

/** A start-first rollout needs room for one replica beside the old ones. */
function surgeProblem({ action, version, replicas }: Draft, cluster: Cluster): ServiceChange["placement"] {
  const { catalog, engine } = cluster;
  const isReplacing =
    action === "update" &&
    !version.unitsOf &&
    replicas !== 0 &&
    catalog.replicasOf(version.spec.name).length > 0;
  if (!isReplacing || stopsFirst(version, catalog)) return [];
  if (replacesImageData(version.spec, catalog)) return [];
  const { machine, verdicts } = engine.tryPlacing({
    units: [trialUnit(version, 0)],
    without: autoReplacements(cluster),
  })[0]!;
  return machine ? [] : [{ host: null, problem: `${obstaclesText(verdicts, cluster)}; ${stopFirstAdvice}` }];
}
