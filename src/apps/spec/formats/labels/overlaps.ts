/** Refuses candidates that would serve requests which the labels' own proxy gives to a more restricted one. */

import { anyHost, hostsOverlap } from "../../model/proxy-labels.ts";
import { isProtected, protectionOf, type Route, routeId } from "../../model/route.ts";
import type { Candidate } from "./candidate.ts";

/** Returns candidates of which no two accepted ones have the same id. */
export function resolveOverlaps(given: readonly Candidate[]): Candidate[] {
  const candidates = [...Map.groupBy(given, ({ route }) => routeId(route)).values()].flatMap(mergeSamePlace);
  const guards = candidates.filter((each) => each.guards || isProtected(each.route));
  for (const candidate of candidates) {
    const rivals = guards.filter((guard) => !candidate.refusal && bypasses(candidate, guard));
    const rival = rivals.find((guard) => guard.route.http !== "only" || candidate.route.http === "only");
    if (rival)
      refuse(candidate, `it would also serve ${placeText(rival.route)} without that route's restrictions`);
    else if (rivals.length > 0) delete candidate.route.http;
  }
  // The ingress redirects plain HTTP anyway, whatever a refused router did with it.
  const secure = candidates.filter(({ route }) => route.http !== "only");
  return candidates.filter(
    ({ refusal, route, onlyUpgrades }) =>
      !(
        refusal &&
        route.http === "only" &&
        secure.some(
          (other) =>
            !other.route.http &&
            hostsOverlap(route, other.route) &&
            (onlyUpgrades ? covers(other.route, route) : other.route.path === route.path),
        )
      ),
  );
}

export function refuse(candidate: Candidate, reason: string): void {
  candidate.refusal = `the route ${placeText(candidate.route)} is not translated, because ${reason}`;
}

export function placeText(route: Route): string {
  return routeId({ ...route, host: route.host || "*" });
}

/** Of the candidates for one host and path, one for HTTPS is preferred, and then the highest priority. */
function mergeSamePlace(group: readonly Candidate[]): Candidate[] {
  const secure = group.filter(({ route }) => route.http !== "only");
  const rivals = secure.length > 0 ? secure : group;
  const [first, ...others] = rivals.filter(({ refusal }) => !refusal).sort((a, b) => b.priority - a.priority);
  const refused = rivals.filter(({ refusal }) => refusal);
  const plain = group.filter((each) => !rivals.includes(each));
  if (!first) {
    for (const each of plain) refuse(each, "its router for HTTPS is not");
    return [...refused, ...plain];
  }
  const settingsOf = ({ draft, route }: Candidate): string =>
    JSON.stringify([draft.name, { ...route, http: undefined }]);
  const different = others.filter((other) => settingsOf(other) !== settingsOf(first));
  if (different[0]?.priority === first.priority) refuse(first, "other labels define it differently");
  for (const other of different) refuse(other, "other labels define it differently");
  if (plain.length > 0) {
    const isServed = plain.every((each) => !each.refusal && settingsOf(each) === settingsOf(first));
    if (isServed) first.route.http = "allow";
    else delete first.route.http;
  }
  return [
    first,
    ...refused,
    ...different.map((other) => (first.refusal ? other : { ...other, guards: undefined })),
  ];
}

function bypasses(candidate: Candidate, guard: Candidate): boolean {
  const [own, guarded] = [candidate.route, guard.route];
  if (candidate === guard || own.redirect || !hostsOverlap(own, guarded)) return false;
  if (guarded.http === "only" && !own.http) return false;
  const isWider = covers(own, guarded);
  const isNarrower =
    covers(guarded, own) || (guard.matchesPartOfSegment === true && own.path.startsWith(guarded.path));
  const isOutranked = guard.priority > candidate.priority;
  if (guard.refusal && guard.guards !== "deploy" && guard.draft !== candidate.draft) {
    // A block keeps the wider routes of other services away, but not these.
    if (routeId(own) === routeId(guarded)) return guard.priority >= candidate.priority;
    return isOutranked && isNarrower && !guard.isApproximate && !guarded.exact && guarded.host !== anyHost;
  }
  if (guard.refusal) return isWider || (isNarrower && isOutranked);
  // The ingress prefers a host name to a wildcard, and then the longer path.
  const isPreferred = own.host === guarded.host ? !isWider : !own.host.startsWith("*");
  return restricts(guarded, own) && isOutranked && isPreferred && (isWider || isNarrower);
}

/** True if `route` turns away clients that `other` may serve. */
export function restricts(route: Route, other: Route): boolean {
  return Object.entries(protectionOf(route)).some(
    ([key, value]) => JSON.stringify(value) !== JSON.stringify(other[key as keyof Route]),
  );
}

/** True if `outer` matches the path of `inner`. */
export function covers(outer: Route, inner: Route): boolean {
  if (outer.partial) return inner.path.startsWith(outer.path);
  return (
    outer.path === inner.path || (!outer.exact && inner.path.startsWith(outer.path.replace(/\/?$/, "/")))
  );
}
