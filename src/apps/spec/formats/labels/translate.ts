/** Routes from the labels of Traefik and caddy-docker-proxy. Labels that cannot be translated give a warning, and block their path. */

import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { Application } from "../../model/application.ts";
import { anyHost, blockOf, hostsOverlap, isProxyImage } from "../../model/proxy-labels.ts";
import {
  ingressPorts,
  isProtected,
  type Route,
  route as routeField,
  routeId,
  routeLimits,
  routeProblem,
} from "../../model/route.ts";
import type { PublishedPort } from "../../model/spec.ts";
import type { Draft } from "../draft.ts";
import { fileError } from "../problems.ts";
import { caddyCandidates } from "./caddy.ts";
import type { Candidate, LabeledService } from "./candidate.ts";
import { refuseBehindHiddenGuards } from "./hidden-guards.ts";
import { covers, placeText, refuse, resolveOverlaps } from "./overlaps.ts";
import { traefikCandidates } from "./traefik.ts";
import { type Outcome, warnOfLabels } from "./warnings.ts";

/** Also adds the users of basic authentication to the drafts' secrets. */
export function labelRoutesOf(drafts: readonly Draft[]): NonNullable<Application["labelRoutes"]> {
  const proxy = drafts.find(publishesIngressPort) ?? drafts.find(isProxy);
  if (proxy)
    warnOfProxy(proxy, "is a proxy or publishes port 80 or 443", "remove the service or those ports");
  if (proxy && publishesIngressPort(proxy)) return [];
  const services = drafts.map(labeled);
  const given = [...traefikCandidates(services), ...caddyCandidates(services)];
  const listener = given.find(
    ({ draft, route }) =>
      draft.get("network") === "host" && !draft.get("routes") && ingressPorts.includes(`${route.port}/tcp`),
  );
  if (listener) {
    warnOfProxy(listener.draft, "uses port 80 or 443 on the host's network", "give it another port");
    return [];
  }
  const explicit = drafts.flatMap((draft) => draft.list<Route>("routes").map((route) => ({ draft, route })));
  const owners = new Map(explicit.map(({ draft, route }) => [routeId(route), draft]));
  for (const candidate of given) {
    const { draft, route, refusal } = candidate;
    const problem = normalize(candidate);
    if (refusal) continue;
    if (proxy) refuse(candidate, `${proxy.name} is a proxy`);
    else if (draft.get("mode") === "job") refuse(candidate, "a job cannot have routes");
    else if ((owners.get(routeId(route)) ?? draft) !== draft)
      refuse(candidate, "another service has it in Route=");
    else if (problem) refuse(candidate, problem);
  }
  refuseBehindHiddenGuards(given, services);
  const routed = [...given.filter(({ draft, refusal }) => !refusal && !draft.get("routes")), ...explicit];
  for (const candidate of given) resolveLogin(candidate, routed);
  const candidates = resolveOverlaps(given.filter(({ draft }) => !draft.get("routes")));
  const replaced = resolveOverlaps(given.filter(({ draft }) => draft.get("routes")));
  for (const candidate of replaced) assertStaysProtected(candidate);
  // Only restrictions extend to `/admin.php`. An open route would take requests from a protected one.
  const partial = new Set(
    given.flatMap(({ route, matchesPartOfSegment }) =>
      matchesPartOfSegment && !route.exact && route.path !== "/" ? routeId(route) : [],
    ),
  );
  for (const { route, refusal } of given)
    if ((refusal || isProtected(route)) && partial.has(routeId(route))) route.partial = true;
  const accepted = candidates.filter(({ refusal }) => !refusal);
  const served = [...accepted, ...explicit];
  const blocks = blocksOf(
    [...candidates.filter(({ refusal }) => refusal), ...replaced.filter(losesProtection)],
    served,
  );
  if (!proxy) warnOfLabels([...candidates, ...replaced], { served, blocks });
  // Route= can name the secret of a label.
  for (const { draft, route, users } of given)
    if (users && served.some((each) => each.route.basicAuth === route.basicAuth))
      draft.secretValues.set(route.basicAuth!, Buffer.from(users).toString("base64"));
  const holderOf = (draft: Draft): Draft =>
    [draft, ...drafts].find((each) => each.get("mode") !== "job") ?? draft;
  return Array.from(
    Map.groupBy([...accepted, ...blocks], ({ draft }) => holderOf(draft)),
    ([draft, own]) => {
      if (own.length + draft.list("routes").length > routeLimits.perService)
        throw fileError(
          draft.position,
          `the labels give ${draft.name} more than ${routeLimits.perService} routes; remove some, or set Route=none`,
        );
      return { service: draft.name, routes: own.map(({ route }) => route) };
    },
  );
}

/** A label names the login service as a container would, so also by an alias. */
function resolveLogin(candidate: Candidate, routed: Outcome["served"]): void {
  const login = candidate.route.forwardAuth;
  if (!login || candidate.refusal) return;
  const { service, port } = login;
  const target = routed.find(
    ({ draft, route }) =>
      route.port === port && (draft.name === service || draft.list("aliases").includes(service)),
  );
  if (target) candidate.route.forwardAuth = { ...login, service: target.draft.name };
  else refuse(candidate, `its login service ${service} has no route to port ${port} in these files`);
}

/** A block cannot keep a Route= line for the same host and path from serving it. */
function assertStaysProtected({ draft, route, origin, mayRestrict }: Candidate): void {
  if (!mayRestrict && !isProtected(route)) return;
  const open = draft
    .list<Route>("routes")
    .find((own) => !isProtected(own) && !own.redirect && own.path === route.path && hostsOverlap(own, route));
  if (open)
    throw fileError(
      origin,
      `the proxy labels of ${draft.name} may restrict access to ${placeText(route)}, and its Route would make it public; add allow=, basic-auth= or forward-auth= to the Route, or remove the labels to publish it for everyone`,
    );
}

/** True if the labels may restrict a path, and the Route= lines that replace them do not. */
function losesProtection({ draft, route, refusal, guards }: Candidate): boolean {
  const [nearest] = draft
    .list<Route>("routes")
    .filter((own) => hostsOverlap(own, route) && covers(own, route))
    .sort((a, b) => b.path.length - a.path.length);
  return (
    (isProtected(route) || Boolean(refusal && (guards || !nearest))) && !(nearest && isProtected(nearest))
  );
}

/** The ingress prefers a host name to a wildcard, so a path of several hosts is also blocked on each that the deploy serves. */
function blocksOf(refused: readonly Candidate[], served: Outcome["served"]): Outcome["blocks"] {
  const taken = new Set(served.map(({ route }) => routeId(route)));
  const blocks: Outcome["blocks"][number][] = [];
  for (const cause of refused.filter(({ onlyUpgrades }) => !onlyUpgrades)) {
    const { draft, route, origin } = cause;
    const isShared = route.path !== "/" && (route.host === anyHost || route.host.startsWith("*"));
    const wider = isShared
      ? served.filter((each) => hostsOverlap(each.route, route) && covers(each.route, route))
      : [];
    draft.problems.spend(origin, "list entries", wider.length);
    for (const { host } of [route, ...wider.map((each) => each.route)]) {
      let block = blockOf({ ...route, host });
      // A path that no route can have, such as a very long one, is blocked with its parent.
      while (block.path !== "/" && typeof checked(block, draft) === "string")
        block = blockOf({ host, path: block.path.slice(0, block.path.lastIndexOf("/", 256)) || "/" });
      if (host !== anyHost && !taken.has(routeId(block))) blocks.push({ draft, route: block, cause });
      taken.add(routeId(block));
    }
  }
  return blocks;
}

function warnOfProxy({ name, position, problems }: Draft, cause: string, advice: string): void {
  problems.warn(
    { ...position, key: name },
    `Traefik and Caddy labels are not translated, because this service ${cause}; to let Argosy route, ${advice}`,
  );
}

/** A proxy on other ports may be behind a tunnel or a VPN, which the ingress would bypass. */
function isProxy(draft: Draft): boolean {
  return isProxyImage(`${draft.get("container.image")}`);
}

function publishesIngressPort(draft: Draft): boolean {
  return draft
    .list<PublishedPort>("publish")
    .some(
      ({ hostPort, protocol, assigned }) => !assigned && ingressPorts.includes(`${hostPort}/${protocol}`),
    );
}

function labeled(draft: Draft): LabeledService {
  const labels = draft.list<string>("container.labels").map((text, index) => {
    const [key = "", value = ""] = text.split(/=(.*)/s);
    return { key: key.trim(), value: value.trim(), origin: draft.originOf(`container.labels.${index}`)! };
  });
  return { draft, labels };
}

/** Returns the problem of the route, if any. It then loses the options that can be invalid, so that the advice has none. */
function normalize(candidate: Candidate): string | undefined {
  const { route, draft } = candidate;
  if (route.maxBodyBytes) route.streamBody = true;
  const replicaOptions = { port: undefined, h2c: undefined, sticky: undefined, stripPrefix: undefined };
  const result = checked(route.redirect ? { ...route, ...replicaOptions } : route, draft);
  if (typeof result !== "string") {
    candidate.route = result;
    return undefined;
  }
  for (const key of ["headers", "maxBodyBytes", "streamBody", "redirect", "temporary", "rateLimit"] as const)
    delete route[key];
  return result;
}

/** Checks a route as the leader will. A string is its problem. */
function checked(given: unknown, { name }: Draft): Route | string {
  try {
    const route = routeField.parse(given, name);
    return routeProblem(route) ?? route;
  } catch (error) {
    if (!(error instanceof ServiceError)) throw error;
    return `it is not valid for ${error.message}`;
  }
}
