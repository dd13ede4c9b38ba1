/** Which replica of a service with Primary= receives its traffic. The application elects it, and the hosts only report the check. */
import { mayKeepPrimary } from "../../../../../units/core/host-state.ts";
import type { Endpoint, Endpoints } from "../../../../spec/model/endpoints.ts";
import { type Cluster, hostName, isHealthy, type Replica } from "../observe.ts";
import type { Plan } from "../plan.ts";

type Entry = [Replica, Endpoint];

/** Longer than the period of the check, so that a later report has a new result. */
const overlapMs = { min: 2500, step: 500 } as const;

function passes({ condition, report, isCutOff }: Replica): boolean {
  return condition === "live" && !isCutOff && report?.primary === true;
}

/** The unit that the record sends the traffic to. */
export function listedPrimary(endpoints: Endpoints | undefined): string | undefined {
  return endpoints?.primaryOnly ? endpoints.replicas[0]?.unit : undefined;
}

/**
 * The listed primary stays until it fails the check, or until another begins to pass while its own result is unknown. One that passes
 * beside it is recorded as a rival, because it is usually a former primary that has yet to learn of its successor. A rival does not
 * take over merely because the primary's agent restarts.
 */
export function choosePrimary(
  candidates: readonly Entry[],
  before: Endpoints | undefined,
  plan: Plan,
): { readonly primary: Entry | undefined; readonly rivals: readonly string[] } {
  const possible = candidates.filter(([{ report }]) => report?.primary !== false);
  const listed = possible.find(([{ name }]) => name === listedPrimary(before));
  const known = (listed && mayKeepPrimary(listed[0].machine!, plan.cluster) && before?.rivals) || [];
  const passing = possible.filter(([replica]) => passes(replica) && !known.includes(replica.name));
  const stays = listed && (passing.length === 0 || passing.includes(listed));
  if (!stays) return { primary: passing.length === 1 ? passing[0] : undefined, rivals: [] };
  const rivals = possible.filter((each) => each !== listed && passes(each[0])).map(([{ name }]) => name);
  return {
    primary: listed,
    rivals: rivals.filter((name) => known.includes(name) || hasOverlapped(listed[0], name, plan)),
  };
}

/** Whether the primary has passed again since `other` began to. Until then, `other` may be its successor, and its last report outdated. */
function hasOverlapped({ name, machine }: Replica, other: string, plan: Plan): boolean {
  const { table, now } = plan.cluster;
  const steps = Math.ceil((now - table.machines.get(machine!)!.receivedAt) / overlapMs.step);
  return plan.hasLasted(`rival ${other}`, name, overlapMs.min + steps * overlapMs.step);
}

/** The replicas that pass the check. Without any but rivals, the listed one counts too while only its agent is silent. */
export function primariesOf(service: string, replicas: readonly Replica[], cluster: Cluster): Replica[] {
  const endpoints = cluster.catalog.endpoints(service);
  const passing = replicas.filter(passes);
  if (passing.some(({ name }) => !endpoints?.rivals?.includes(name))) return passing;
  const listed = listedPrimary(endpoints);
  return replicas.filter(
    (replica) => passes(replica) || (replica.name === listed && mayKeepPrimary(replica.machine!, cluster)),
  );
}

export interface PrimaryFault {
  readonly status: "no primary" | "several primaries";
  /** Follows the name of the service. */
  readonly text: string;
}

/** Null if the service has one primary, needs none, or has no healthy replica at all. */
export function primaryFault(
  service: string,
  replicas: readonly Replica[],
  cluster: Cluster,
): PrimaryFault | null {
  const endpoints = cluster.catalog.endpoints(service);
  const healthy = replicas.filter(isHealthy);
  if (!endpoints?.primaryOnly || healthy.length === 0) return null;
  const [primaries, listed] = [primariesOf(service, replicas, cluster), listedPrimary(endpoints)];
  if (primaries.length === 1 && listed) return null;
  if (primaries.length <= 1) {
    const failures = new Set(healthy.flatMap(({ report }) => report?.primaryFailure ?? []));
    const cause = failures.size > 0 ? ` (${[...failures].slice(0, 3).join("; ")})` : "";
    return {
      status: "no primary",
      text: `has no primary: no healthy replica passes the Primary= check${cause}`,
    };
  }
  const names = primaries.slice(0, 5).map(({ name, machine }) => `${name} on ${hostName(machine!, cluster)}`);
  return {
    status: "several primaries",
    text: `has ${primaries.length} primaries (${names.join(", ")}); ${listed ? `only ${listed}` : "none"} receives traffic`,
  };
}
