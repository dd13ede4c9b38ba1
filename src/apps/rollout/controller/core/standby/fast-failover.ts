/** What a project's standby promises: which answered writes it has, and whether it takes over within seconds. */
import { keepsData, writtenPathsOf } from "../../../../spec/model/mounts.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import { routeId } from "../../../../spec/model/route.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import type { FailoverObstacle, StandbyPromise } from "../../../../spec/model/standby.ts";
import type { StandbyRecord } from "../../../../spec/model/volumes.ts";
import type { Catalog } from "../catalog.ts";
import { isGatedRoute } from "./gate.ts";
import { settingOf } from "./standby.ts";

function specsOf(project: string, catalog: Catalog): ServiceSpec[] {
  return catalog
    .inProject(project)
    .flatMap((name) => catalog.state(name) ?? [])
    .flatMap((state) => catalog.specsInUse(state));
}

/** Whether any response of the project should wait for its standby. */
export function wantsGate(project: string, catalog: Catalog): boolean {
  const specs = specsOf(project, catalog);
  return (
    settingOf(specs)?.replication === "sync" &&
    specs.some(({ routes = [] }) => routes.some((route) => isGatedRoute(route, project, catalog)))
  );
}

/** Whether the standby has every write whose response has passed the gate. */
export function hasAnsweredWrites({ isGated, pairing, standby, state }: StandbyRecord): boolean {
  return Boolean(isGated && pairing?.isPaired && pairing.standby === standby && state === "current");
}

/** The ways in which clients can write without passing the gate. */
export function waysPastGate(project: string, catalog: Catalog): string[] {
  const ways = specsOf(project, catalog).flatMap((spec) => {
    const { name, network, publish, routes = [], networks = [] } = spec;
    const neighbours = networks
      .flatMap((each) => catalog.membersOf(each.name))
      .filter((member) => projectOf(member) !== project);
    return [
      ...routes
        .filter((route) => !route.redirect && !isGatedRoute(route, project, catalog))
        .map((route) => `the asynchronous route ${routeId(route)}`),
      ...(catalog.isInternal(spec) ? [] : publish.map(({ hostPort }) => `the published port ${hostPort}`)),
      ...(network === "host" ? [`the host network of ${name}`] : []),
      ...neighbours.map((member) => `the network that it shares with ${projectOf(member)}`),
    ];
  });
  return [...new Set(ways)];
}

/** Why a failover has to wait for the agent TTL. A fast one cannot tell a short blackout from a power cut, so it must lose no answered request. */
export function fastFailoverObstacle(project: string, catalog: Catalog): string | null {
  const record = catalog.standby(project);
  const setting = settingOf(specsOf(project, catalog));
  if (!record || !setting) return "no release with a standby is live";
  const { replication } = setting;
  if (replication === undefined) return "it was last deployed by an earlier version of Argosy";
  if (replication === "async") return "it has Replication: async";
  if (!wantsGate(project, catalog)) return "no route waits for the standby";
  const [way] = waysPastGate(project, catalog);
  if (way) return `it takes writes through ${way}`;
  if (!hasAnsweredWrites(record)) return record.standby ? "the standby is behind" : "there is no standby";
  if (!record.pairing!.canFreeze) return "its host cannot freeze replicas";
  const isFenced = (name: string): boolean =>
    catalog
      .unitsOf(name)
      .some(
        ({ target, requirements: { lost, replica } }) =>
          target === record.primary && lost === "stop" && !replica!.leased,
      );
  // A replica that is stopping may be of an earlier version, without a lease.
  const isChanging = (name: string): boolean =>
    catalog.hasStopping(name, record.primary) &&
    catalog.keptVersions(name).some(({ spec }) => spec.standby && !spec.standby.replication);
  const pooled = specsOf(project, catalog).flatMap(({ name, standby }) => (standby ? name : []));
  return pooled.some((name) => isFenced(name) || isChanging(name)) ? "its replicas are being replaced" : null;
}

/** The writes that a failover at this moment would lose. */
export function lossesOf(project: string, catalog: Catalog): string[] {
  const record = catalog.standby(project);
  if (!record || !wantsGate(project, catalog) || !hasAnsweredWrites(record))
    return ["the last seconds of writes"];
  return [
    "the last seconds of writes that no route has answered",
    ...waysPastGate(project, catalog).map((way) => `those through ${way}`),
  ];
}

/** `obstacle` would prevent any automatic failover. */
export function promiseOf(
  project: string,
  record: StandbyRecord,
  obstacle: FailoverObstacle | null,
  catalog: Catalog,
): StandbyPromise {
  const isCovered = wantsGate(project, catalog) && hasAnsweredWrites(record);
  const outside = specsOf(project, catalog)
    .filter((spec) => !spec.standby && (keepsData(spec) || writtenPathsOf(spec).length > 0))
    .map(({ name }) => `the data of ${name}`);
  return {
    hasAnsweredWrites: isCovered,
    notCovered: isCovered ? [...waysPastGate(project, catalog), ...new Set(outside)] : [],
    slowBecause:
      record.mode === "manual"
        ? "it has Failover: manual"
        : (fastFailoverObstacle(project, catalog) ?? obstacle?.problem ?? null),
  };
}
