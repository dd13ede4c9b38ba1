/**
 * Compares how well each project is served with and without the actions on a host whose links are broken. An action is taken only if it
 * improves that and harms no project.
 *
 * A request arrives at a host, goes to a replica of a service with a route or a published port, and from there to each other service of the
 * project. Each step picks a replica at random.
 */

/** `cut`: the hosts that the faulty one cannot reach. `near`: those that it can. `broken`: those that stay in use with a faulty disk. */
const sides = ["faulty", "cut", "near", "broken"] as const;

export type Side = (typeof sides)[number];
export type Counts = Readonly<Record<Side, number>>;

export interface PlacedService {
  readonly isExposed: boolean;
  /** Without spares, so that the result does not depend on the actions already taken. */
  readonly replicas: Counts;
  /** The worst place for the spares of those on the faulty host. Null if they get none. */
  readonly spares: "cut" | "broken" | null;
}

export interface Situation {
  readonly hosts: Counts;
  /** Where the ingress address is, if there is one. */
  readonly holder: Side | undefined;
  readonly projects: ReadonlyMap<string, readonly PlacedService[]>;
}

export interface Comparison {
  /** The projects that would be served worse if the ingress address were on another host. */
  readonly stranded: readonly string[];
  /** The projects whose replicas on the faulty host keep their traffic. */
  readonly keeps: readonly string[];
}

/** The requests to the ingress address outweigh those to the hosts' own addresses. */
const addressWeight = 1000;

export function compareActions({ hosts, holder, projects }: Situation): Comparison {
  const exposed = [...projects].filter(([, services]) => services.some(({ isExposed }) => isExposed));
  const named = (test: (services: readonly PlacedService[]) => boolean): string[] =>
    exposed.flatMap(([name, services]) => (test(services) ? name : []));
  const others = sides.filter((side) => side !== "faulty" && hosts[side] > 0);
  const stranded = named((services) =>
    others.some(
      (side) =>
        servedShare(services, "faulty", false) >
        Math.max(servedShare(services, side, false), servedShare(services, side, true)),
    ),
  );
  const address = holder === "faulty" && stranded.length === 0 ? others[0] : holder;
  const score = (services: readonly PlacedService[], isWithdrawn: boolean): number =>
    mean(hosts, (side) => servedShare(services, side, isWithdrawn)) +
    (address ? addressWeight * servedShare(services, address, isWithdrawn) : 0);
  // A project that serves nothing cannot be harmed, and a failover may repair it.
  const isKept = (services: readonly PlacedService[]): boolean =>
    score(services, false) > 0 && score(services, false) >= score(services, true);
  return { stranded, keeps: named(isKept) };
}

/** The share of the requests to a host on the side `entry` that succeed. `isWithdrawn`: the faulty host's replicas get no traffic from others. */
function servedShare(services: readonly PlacedService[], entry: Side, isWithdrawn: boolean): number {
  const receivers = ({ replicas, spares }: PlacedService): Counts => {
    const rest = { ...replicas, faulty: 0, ...(spares && { [spares]: replicas[spares] + replicas.faulty }) };
    return isWithdrawn && total(rest) > 0 ? rest : replicas;
  };
  const share = (service: PlacedService): number => {
    const own = entry === "faulty" ? { faulty: service.replicas.faulty } : {};
    return mean({ ...receivers(service), ...own }, (side) =>
      services
        .filter((other) => other !== service)
        .reduce(
          (all, other) => all * mean(receivers(other), (to) => reaches(side, to)),
          reaches(entry, side),
        ),
    );
  };
  const fronts = services.filter(({ isExposed }) => isExposed);
  return fronts.reduce((sum, service) => sum + share(service), 0) / fronts.length;
}

function reaches(from: Side, to: Side): number {
  return Number(to !== "broken" && (from === to || from === "near" || to === "near"));
}

function mean(counts: Counts, valueAt: (side: Side) => number): number {
  const sum = sides.reduce((all, side) => all + counts[side] * valueAt(side), 0);
  return sum / total(counts);
}

function total(counts: Counts): number {
  return sides.reduce((sum, side) => sum + counts[side], 0);
}
