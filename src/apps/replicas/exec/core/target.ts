/** Chooses the replica for a session. It needs only this server's copy of the registry, so sessions work without a leader. */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import { stateOf } from "../../../deploy/services/core/commands.ts";
import { assertUnprotected } from "../../../deploy/services/core/confinement.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { resolveGranted } from "../../../spec/model/grant.ts";

export interface Target {
  readonly unit: string;
  readonly machine: string;
}

/** `name` is a service, or one of its replicas, as in `web@3`. The oldest healthy replica comes first. */
export function targetOf(name: string, catalog: Catalog, grant?: Grant): Target {
  const [, typed = name, serial] = /^([^@]+)@(\d+)$/.exec(name) ?? [];
  const { name: service } = stateOf(resolveGranted(grant, typed, catalog.names), catalog);
  if (grant) assertUnprotected(service, catalog);
  const healthy = new Set(catalog.endpoints(service)?.replicas.map(({ unit }) => unit));
  const units =
    serial === undefined
      ? catalog.replicasOf(service)
      : catalog.unitsOf(service).filter((unit) => unit.name === `${service}@${serial}.service`);
  const [first] = units
    .filter(({ target }) => target !== null)
    .sort(
      (a, b) =>
        Number(healthy.has(b.name)) - Number(healthy.has(a.name)) ||
        a.name.localeCompare(b.name, "en", { numeric: true }),
    );
  if (first) return { unit: first.name, machine: first.target! };
  const problem =
    serial === undefined
      ? `${service} has no running replica; see agent service status ${service}, or start one with agent service run ${service} -- COMMAND`
      : `${service}@${serial} is not running; see agent service status ${service}`;
  throw conflict(problem);
}
