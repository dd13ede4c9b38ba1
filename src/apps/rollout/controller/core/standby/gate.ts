/** Decides on which routes the proxies hold the response to a write until the standby has it. See data/volumes/standby/FAILOVER.md. */
import { formats } from "../../../../../base/format.ts";
import type { Route } from "../../../../spec/model/route.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import type { Catalog } from "../catalog.ts";
import { invalid } from "../guards.ts";

/** A service without volumes counts too, because it may write to the project's database. */
export function isGatedRoute(route: Route, project: string, catalog: Catalog): boolean {
  if (catalog.registry.format < formats.pairs) return false;
  return !route.redirect && route.replication !== "async" && catalog.isSynchronous(project);
}

/** The proxy of an earlier release would deny every request to such a route. A store without a format is unused. */
export function assertReplicationOptionKnown(specs: readonly ServiceSpec[], catalog: Catalog): void {
  const { format } = catalog.registry;
  if (format === 0 || format >= formats.pairs) return;
  for (const spec of specs) {
    const index = spec.routes?.findIndex(({ replication }) => replication) ?? -1;
    if (index >= 0)
      throw invalid(
        spec,
        `routes.${index}`,
        "replication=async needs this release on every host; finish the upgrade, or remove the option",
      );
  }
}
