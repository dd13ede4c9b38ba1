/** Which replica of a service with Primary= receives its traffic. The application elects it, and the hosts only report the check. */
import type { Endpoint, Endpoints } from "../../spec/endpoints.ts";
import { type Cluster, hostName, type Replica } from "./observe.ts";

type Entry = [Replica, Endpoint];

function passes({ condition, report }: Replica): boolean {
  return condition === "live" && report?.primary === true;
}

/** The unit that the record sends the traffic to. */
export function listedPrimary(endpoints: Endpoints | undefined): string | undefined {
  return endpoints?.primaryOnly ? endpoints.replicas[0]?.unit : undefined;
}

/**
 * The listed primary stays until it fails the check, or until another passes while its own result is unknown. A second replica that
 * passes gets nothing, because it is usually a former primary that has yet to learn of its successor.
 */
export function choosePrimary(
  candidates: readonly Entry[],
  before: Endpoints | undefined,
): Entry | undefined {
  const passing = candidates.filter(([replica]) => passes(replica));
  const listed = candidates.find(([{ name }]) => name === listedPrimary(before));
  if (passing.length === 0) return listed?.[0].report?.primary === false ? undefined : listed;
  return passing.length === 1 ? passing[0] : passing.find((entry) => entry === listed);
}

/** The replicas that pass the check. Without any, the listed one counts while only its agent is silent. */
export function primariesOf(
  service: string,
  replicas: readonly Replica[],
  { catalog, table }: Cluster,
): Replica[] {
  const passing = replicas.filter(passes);
  if (passing.length > 0) return passing;
  return replicas.filter(
    ({ name, machine, condition }) =>
      name === listedPrimary(catalog.endpoints(service)) &&
      (condition === "gone" ? table.answering.has(machine!) : !table.isUnreachable(machine!)),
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
  const isUp = replicas.some(({ health }) => health === "healthy" || health === "stable");
  if (!endpoints?.primaryOnly || !isUp) return null;
  const [primaries, listed] = [primariesOf(service, replicas, cluster), listedPrimary(endpoints)];
  if (primaries.length === 1 && listed) return null;
  if (primaries.length <= 1)
    return { status: "no primary", text: "has no primary: no healthy replica passes the Primary= check" };
  const names = primaries.slice(0, 5).map(({ name, machine }) => `${name} on ${hostName(machine!, cluster)}`);
  return {
    status: "several primaries",
    text: `has ${primaries.length} primaries (${names.join(", ")}); ${listed ? `only ${listed}` : "none"} receives traffic`,
  };
}
