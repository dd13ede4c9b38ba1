/** Describes a draft in the terms of a release's plan (apps/rollout/releases/core/plan.ts). */

import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { heldRoutesOf } from "../../../rollout/controller/core/dependencies.ts";
import { type Version, withReplicas } from "../../../rollout/controller/core/records.ts";
import { replacesImageData } from "../../../rollout/controller/core/slots/image-data.ts";
import { needsLease, runsAlone, stopsFirst } from "../../../rollout/controller/core/template.ts";
import { bypassingPorts } from "../../../rollout/controller/core/traffic/host-firewalls.ts";
import type { ServiceChange } from "../../../rollout/controller/core/views/views.ts";
import type { Transition } from "../../../rollout/releases/core/plan.ts";

export function deployedAs(name: string, catalog: Catalog): Version | undefined {
  const stable = catalog.state(name)?.stable;
  const version = catalog.version(name, stable?.version);
  return version && withReplicas(version, stable!.replicas);
}

export function transitionOf(
  after: Version,
  { name, data = [] }: ServiceChange,
  replacesUnits: boolean,
  catalog: Catalog,
): Transition {
  const before = deployedAs(name, catalog);
  const stops = stopsFirst(after, catalog) || replacesImageData(after.spec, catalog);
  const order = stops ? "stop-first" : "start-first";
  return {
    name,
    before,
    after,
    order: replacesUnits ? order : null,
    restartReason: restartReasonOf(before, after, catalog),
    whileStopped: effectOfStop(after, catalog),
    closesPorts: after.closesPorts === true && bypassingPorts(name, catalog).length > 0,
    data,
  };
}

function restartReasonOf(before: Version | undefined, after: Version, catalog: Catalog): string {
  const differs = (field: (version: Version) => unknown): boolean =>
    before !== undefined && JSON.stringify(field(before)) !== JSON.stringify(field(after));
  if (differs(({ spec }) => spec.standby?.failover)) return "its standby changes";
  if (differs(({ spec }) => needsLease(spec)))
    return needsLease(after.spec) ? "it begins to run on its standby's lease" : "its standby changes";
  if (differs(({ network }) => network)) return `it moves to the ${after.network} network`;
  if (differs(({ runtime }) => runtime)) return "an earlier release of Argosy started it";
  if (differs(({ sharesWith }) => sharesWith)) return "other services write to its volume than before";
  const { phase } = catalog.state(after.spec.name)?.rollout ?? {};
  if (phase !== "deployed" && phase !== "rolled-back") return "its last rollout did not finish";
  if (differs(({ spec }) => spec.routes)) return "its replicas wait for the port of an earlier route";
  return `version ${after.version} has replicas of its own`;
}

function effectOfStop({ spec }: Version, catalog: Catalog): NonNullable<Transition["whileStopped"]> {
  if (runsAlone(spec, catalog)) return "nothing";
  return heldRoutesOf(spec.name, catalog).length > 0 ? "requests wait" : "outage";
}
