/** Warns of label routes that are not used or behave differently, and writes the Route= lines that replace them. */
import { anyHost, hostsOverlap } from "../../model/proxy-labels.ts";
import { isProtected, protectionOf, type Route, routeId } from "../../model/route.ts";
import type { Draft } from "../draft.ts";
import { routeText } from "../print.ts";
import type { Candidate } from "./candidate.ts";
import { covers, placeText, restricts } from "./overlaps.ts";

interface OwnedRoute {
  readonly draft: Draft;
  readonly route: Route;
}

export interface Outcome {
  /** From labels, which have a priority, and from Route=. */
  readonly served: readonly (OwnedRoute & { readonly priority?: number })[];
  readonly blocks: readonly (OwnedRoute & { readonly cause: Candidate })[];
}

export function warnOfLabels(candidates: readonly Candidate[], outcome: Outcome): void {
  for (const [draft, own] of Map.groupBy(candidates, (each) => each.draft)) {
    const last = own.findLast(({ refusal }) => refusal);
    for (const candidate of own) {
      const { origin, refusal } = candidate;
      const warnings = draft.get("routes")
        ? replacementWarnings(candidate, outcome)
        : refusal
          ? [
              refusal +
                consequenceOf(candidate, outcome) +
                (candidate === last ? adviceFor(draft, own, outcome) : ""),
            ]
          : differencesOf(candidate, outcome);
      for (const text of [...warnings, ...prefixWarnings(candidate, outcome)])
        draft.problems.warn(origin, text);
    }
  }
}

function ownerOf(route: Route, { served }: Outcome): OwnedRoute | undefined {
  return served.find((each) => each.route.host === route.host && routeId(each.route) === routeId(route));
}

function widerThan(route: Route, { served }: Outcome): Outcome["served"] {
  return served.filter(
    (each) => each.route !== route && hostsOverlap(each.route, route) && covers(each.route, route),
  );
}

function consequenceOf(candidate: Candidate, outcome: Outcome): string {
  const blocked = outcome.blocks
    .filter(({ cause }) => cause === candidate)
    .map(({ route }) => routeId(route));
  if (blocked.length > 0) return `; requests for ${blocked.join(", ")} are blocked`;
  if (candidate.route.host === anyHost) return "; without a host name, its requests cannot be blocked";
  const owner = ownerOf(candidate.route, outcome);
  return owner ? `; its requests go to the route ${routeId(owner.route)} of ${owner.draft.name}` : "";
}

/** Route= replaces all label routes of a service, so the advice also has those that were translated. */
function adviceFor(draft: Draft, own: readonly Candidate[], outcome: Outcome): string {
  const missing = own.filter(({ route }) => !ownerOf(route, outcome));
  if (missing.length === 0 || draft.get("mode") === "job") return "";
  const byId = Map.groupBy([...own.filter(({ refusal }) => !refusal), ...missing], ({ route }) =>
    routeId(route),
  );
  const chosen = Array.from(
    byId.values(),
    (group) => group.find(({ route }) => isProtected(route)) ?? group[0]!,
  );
  return `; to publish ${missing.length > 1 ? "the refused routes" : "it"}, write ${settingOf(draft, chosen)}, with options such as allow= or basic-auth= where protection is missing`;
}

function settingOf({ format }: Draft, candidates: readonly Candidate[]): string {
  const lines = candidates.map(({ route, onlyUpgrades }) => {
    const { http: _http, ...secure } = route;
    const line = routeText({ ...(onlyUpgrades ? secure : route), host: route.host || "HOST" });
    return route.port || route.redirect ? line : line.replace(/^\S+/, "$&:PORT");
  });
  if (format !== "compose") return `${lines.map((line) => `Route=${line}`).join(" and ")} in [X-Deploy]`;
  const items = lines.map((line) =>
    /^\w([\w./= -]|:\w)*$/.test(line) ? line : `'${line.replace(/['$]/g, "$&$&")}'`,
  );
  return `"Route: ${items.length > 1 ? `[${items.join(", ")}]` : items[0]}" under x-argosy`;
}

function replacementWarnings(candidate: Candidate, outcome: Outcome): string[] {
  const { draft, route, refusal, onlyUpgrades } = candidate;
  const start = `Route replaces the proxy labels of ${draft.name}, so ${placeText(route)}`;
  const owner = ownerOf(route, outcome);
  if (onlyUpgrades) return [];
  if (!owner)
    return [
      `${start} has no route of its own${consequenceOf(candidate, outcome)}; add ${settingOf(draft, [candidate])}${refusal ? " with the protection that it needs" : ""}, or remove its labels`,
    ];
  if (Object.keys(protectionOf(route)).some((key) => !(key in protectionOf(owner.route))))
    return [`${start} loses its protection; write ${settingOf(draft, [candidate])}, or remove its labels`];
  return [];
}

function differencesOf(candidate: Candidate, outcome: Outcome): string[] {
  const { draft, route, priority, claimsHttps } = candidate;
  const differences = [...candidate.differences];
  if (claimsHttps && route.http)
    differences.push(
      "sends X-Forwarded-Proto: http for plain HTTP; if a proxy in front ends TLS, make it a trusted proxy with agent ingress set --trusted-proxies NETWORK",
    );
  const rival = widerThan(route, outcome).find(
    (each) =>
      (each.priority ?? priority) > priority &&
      (each.route.host === route.host || each.route.host.startsWith("*")) &&
      !each.route.exact &&
      (each.draft !== draft || each.route.port !== route.port),
  );
  if (rival)
    differences.push(
      `gets its requests although ${routeId(rival.route)} has a higher priority, because the longest match wins here`,
    );
  return differences.map((text) => `the route ${routeId(route)} ${text}`);
}

function prefixWarnings({ route, refusal, guards }: Candidate, outcome: Outcome): string[] {
  const isOpen = ({ route: other }: OwnedRoute): boolean =>
    other.path !== route.path && (refusal && guards ? !isProtected(other) : restricts(route, other));
  const owner = ownerOf(route, outcome);
  return route.partial && owner && !owner.route.partial && widerThan(route, outcome).some(isOpen)
    ? [
        `a route matches whole segments, so the restrictions of ${placeText(route)} do not apply to paths such as ${route.path}.php; give it a Route with the option partial`,
      ]
    : [];
}
