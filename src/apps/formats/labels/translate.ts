/** Routes from the labels of Traefik and caddy-docker-proxy. Labels that cannot be translated give a warning, never an error. */
import type { Application } from "../../spec/application.ts";
import { ServiceError } from "../../spec/errors.ts";
import { Input } from "../../spec/field.ts";
import { ingressPorts, type Route, route as routeField, routeId, routeLimits } from "../../spec/route.ts";
import type { PublishedPort } from "../../spec/spec.ts";
import type { Draft } from "../draft.ts";
import { caddyCandidates } from "./caddy.ts";
import type { Candidate, LabeledService } from "./candidate.ts";
import { covers, hostsOverlap, refuse, resolveOverlaps, restricts } from "./overlaps.ts";
import { traefikCandidates } from "./traefik.ts";

/** Also adds the users of basic authentication to the drafts' secrets. */
export function labelRoutesOf(drafts: readonly Draft[]): NonNullable<Application["labelRoutes"]> {
  const proxy = drafts.find(isProxy);
  if (proxy)
    return noRoutes(proxy, "is a proxy or publishes port 80 or 443", "remove the service or those ports");
  const services = drafts.map(labeled);
  const given = [...traefikCandidates(services), ...caddyCandidates(services)];
  const listener = given.find(
    ({ draft, route }) => draft.get("network") === "host" && ingressPorts.includes(`${route.port}/tcp`),
  );
  if (listener)
    return noRoutes(listener.draft, "uses port 80 or 443 on the host's network", "give it another port");
  const explicit = new Set(drafts.flatMap((draft) => draft.list<Route>("routes").map(routeId)));
  const counts = Map.groupBy(given, ({ draft }) => draft);
  for (const candidate of given.filter(({ refusal }) => !refusal)) {
    if (candidate.draft.get("mode") === "job") refuse(candidate, "a job cannot have routes");
    else if (explicit.has(routeId(candidate.route))) refuse(candidate, "another service has it in Route=");
    else if (counts.get(candidate.draft)!.length > routeLimits.perService)
      refuse(candidate, `the service has more than ${routeLimits.perService} routes`);
    else normalize(candidate);
  }
  const candidates = resolveOverlaps(given);
  const accepted = candidates.filter(({ refusal }) => !refusal);
  for (const candidate of candidates) warn(candidate, accepted);
  for (const { draft, route, users } of accepted)
    if (users) draft.secretValues.set(route.basicAuth!, Buffer.from(users).toString("base64"));
  return [...Map.groupBy(accepted, ({ draft }) => draft.name)].map(([service, own]) => ({
    service,
    routes: own.map(({ route }) => route),
  }));
}

function noRoutes({ name, position, problems }: Draft, cause: string, advice: string): [] {
  problems.warn(
    { ...position, key: name },
    `Traefik and Caddy labels are not translated, because this service ${cause}; to let Argosy route, ${advice}`,
  );
  return [];
}

/** A proxy on other ports may be behind a tunnel or a VPN, which the ingress would bypass. */
function isProxy(draft: Draft): boolean {
  return (
    /\/(traefik|caddy-docker-proxy)([:@]|$)/.test(`${draft.get("container.image")}`) ||
    draft
      .list<PublishedPort>("publish")
      .some(
        ({ hostPort, protocol, assigned }) => !assigned && ingressPorts.includes(`${hostPort}/${protocol}`),
      )
  );
}

function labeled(draft: Draft): LabeledService {
  const labels = draft.list<string>("container.labels").map((text, index) => {
    const [key = "", value = ""] = text.split(/=(.*)/s);
    return { key: key.trim(), value: value.trim(), origin: draft.originOf(`container.labels.${index}`)! };
  });
  return { draft, labels };
}

/** Checks the route as the leader will. */
function normalize(candidate: Candidate): void {
  const { route } = candidate;
  const replicaOptions = { port: undefined, h2c: undefined, sticky: undefined, stripPrefix: undefined };
  const input = new Input(route.redirect ? { ...route, ...replicaOptions } : route, candidate.draft.name);
  try {
    candidate.route = routeField.definition.read(input, input);
  } catch (error) {
    if (!(error instanceof ServiceError)) throw error;
    refuse(candidate, `it is not valid for ${error.message}`);
  }
}

function warn(
  { draft, origin, route, refusal, matchesPartOfSegment }: Candidate,
  accepted: readonly Candidate[],
): void {
  const address = `${route.host || "HOST"}${route.path === "/" ? "" : route.path}`;
  const line = `${address}:${route.port ?? "PORT"}`;
  const setting =
    draft.format === "compose" ? `"Route: ${line}" under x-argosy` : `Route=${line} in [X-Deploy]`;
  const isOpen = (other: Candidate): boolean =>
    other.draft === draft &&
    hostsOverlap(other.route, route) &&
    covers(other.route, route) &&
    restricts(route, other.route);
  if (refusal)
    draft.problems.warn(
      origin,
      `${refusal}; to publish it, write ${setting}, with options such as allow= or basic-auth= if it needs protection`,
    );
  else if (matchesPartOfSegment && (route.allow || route.basicAuth) && accepted.some(isOpen))
    draft.problems.warn(
      origin,
      `unlike in Traefik, the restrictions of ${address} do not apply to paths such as ${route.path}.php; add a router for each such path that the service has`,
    );
}
