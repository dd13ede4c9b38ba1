/** The labels of Traefik's Docker and Swarm providers. Those of v1 are first rewritten as those of v2. */
import { anyHost } from "../../model/proxy-labels.ts";
import type { PublishedPort } from "../../model/spec.ts";
import type { Draft } from "../draft.ts";
import { entryOf, reject, rejectionOf } from "../problems.ts";
import { boolean, wholeNumber } from "../values.ts";
import {
  allowOnly,
  below,
  type Candidate,
  commaList,
  countLabels,
  type Label,
  type LabeledService,
  labelValue,
  namesIn,
} from "./candidate.ts";
import { applyMiddlewares, type Definitions } from "./traefik-middleware.ts";
import { type Match, matchesOf } from "./traefik-rule.ts";

/** Entry points are defined outside the labels. Only these customary names are taken to be public. */
const plainEntryPoint = /^(web|http|(web-?)?insecure)$/i;
const secureEntryPoint = /^(https|(web[-_]?)?secured?)$/i;

const topKeys =
  /^(enable|tags|constraint[\w-]*|(docker|swarm|tcp|udp|tls\.stores|http\.(routers|services|middlewares))\..+)$/;
const routerKeys =
  /^(rule|rulesyntax|entrypoints|middlewares|service|priority|observability\..+|tls(\.(certresolver|options|domains.+))?)$/;
const serviceKeys =
  /^loadbalancer\.(server\.(port|scheme)|passhostheader|(sticky|healthcheck|responseforwarding)(\..+)?)$/;

/** Accepted labels that change nothing here. None of them restricts access. */
const keysWithoutEffect = [
  /^http\.routers\.[^.]+\.(observability|tls\.(?:certresolver|domains))/,
  /^http\.services\.[^.]+\.(loadbalancer\.(?:healthcheck|responseforwarding|sticky\.cookie\..+))/,
  /^http\.middlewares\.[^.]+\.(compress\..+|basicauth\.realm|stripprefix\.forceslash|headers\.(?:sslhost|forcestsheader)|buffering\.(?!maxrequest).+)/,
  /^(tags|constraint[\w-]*|(?:docker|swarm|tls)\.\w+)/,
];

export function traefikCandidates(services: readonly LabeledService[]): Candidate[] {
  const enabled = services
    .map(({ draft, labels }) => {
      const lowercase = labels.map((label) => ({ ...label, key: label.key.toLowerCase() }));
      return { draft, labels: withoutV1(below(lowercase, "traefik"), draft) };
    })
    .filter(
      ({ labels }) => labels.length > 0 && /^(true|t|1)$/i.test(labelValue(labels, "enable") ?? "true"),
    );
  const definitions = enabled.flatMap(({ labels }) => {
    const all = below(labels, "http.middlewares");
    return namesIn(all).map((name) => ({ name, labels: below(all, name) }));
  });
  const byName = Map.groupBy(definitions, ({ name }) => name);
  return enabled.flatMap((service) => {
    const { draft, labels } = service;
    const routers = namesIn(below(labels, "http.routers").filter(({ key }) => key !== ""));
    const stream = labels.find(({ key }) => /^(tcp|udp)\.routers\./.test(key));
    const port = labels.find(({ key }) => key.startsWith("http.services."));
    if (draft.ignoresProxyLabels) return [];
    for (const { key } of labels)
      for (const name of keysWithoutEffect.flatMap((pattern) => pattern.exec(key)?.[1] ?? []))
        draft.problems.ignore(`Traefik's ${name}`);
    const unknown = labels.find(({ key }) => !topKeys.test(key));
    if (unknown && routers.length === 0)
      draft.problems.warn(
        unknown.origin,
        `the label traefik.${unknown.key} is not translated; to publish ${draft.name}, add a router with a Host rule`,
      );
    if (stream)
      draft.problems.warn(
        stream.origin,
        "Traefik's TCP and UDP routers are not translated; publish a port instead",
      );
    else if (port && routers.length === 0 && !draft.get("routes"))
      draft.problems.warn(
        port.origin,
        `the Traefik labels of ${draft.name} have no rule; to publish it, add one with Host`,
      );
    return routers.flatMap((name) =>
      routerCandidates(
        name,
        service,
        (middleware) => byName.get(middleware)?.map((each) => each.labels) ?? [],
      ),
    );
  });
}

function routerCandidates(
  name: string,
  { draft, labels }: LabeledService,
  definitions: Definitions,
): Candidate[] {
  const router = below(labels, `http.routers.${name}`);
  const { origin } = router.find(({ key }) => key === "rule") ?? router[0]!;
  const rule = labelValue(router, "rule");
  const middlewares = commaList(labelValue(router, "middlewares"));
  const entryPoints = commaList(labelValue(router, "entrypoints"));
  const hasTls = below(router, "tls").some(({ key, value }) => key !== "" || !/^false$/i.test(value));
  const [isPlain, isSecure] = [plainEntryPoint, secureEntryPoint].map(
    (pattern) => entryPoints.length === 0 || entryPoints.some((each) => pattern.test(each)),
  );
  const services = below(labels, "http.services");
  const service = labelValue(router, "service")
    ?.toLowerCase()
    .replace(/@(docker|swarm)$/, "");
  const isForeign =
    service !== undefined &&
    !namesIn(services).includes(service) &&
    (services.length > 0 || service !== draft.name);
  const restricts =
    middlewares.length > 0 || router.some(({ key }) => key === "tls.options" || !routerKeys.test(key));
  const matches = rule === undefined ? [{ refusal: "it has no rule" }] : matchesOf(rule);
  draft.problems.spend(origin, "routes in labels", matches.length);
  return matches.map(
    ({ host = anyHost, path = "/", exact = false, matchesPartOfSegment = false, refusal }: Match) => {
      const candidate: Candidate = {
        draft,
        origin,
        matchesPartOfSegment,
        isApproximate: refusal !== undefined,
        differences: [],
        route: { host, path, exact, ...(isPlain && !hasTls && { http: isSecure ? "allow" : "only" }) },
        priority: Number(labelValue(router, "priority")) || (rule ?? "").length,
        guards: isForeign ? "deploy" : restricts ? "service" : undefined,
      };
      countLabels(
        candidate,
        router.filter(({ key }) => key !== "rule"),
      );
      // The port and the middlewares come first, so that the advice for a refused router has them.
      const noPort = rejectionOf(() => {
        if (isForeign) reject(`its service ${service} is not defined by the labels of ${draft.name}`);
        if (!service && namesIn(services).length > 1) reject("it does not name one of the several services");
        applyService(candidate, below(services, service ?? namesIn(services)[0] ?? ""));
      });
      const noMiddleware = rejectionOf(() => applyMiddlewares(candidate, middlewares, definitions));
      const restriction = rejectionOf(() => {
        if (refusal) reject(refusal);
        if (!isPlain && !isSecure) reject(`its entry point ${entryPoints[0]} may be internal`);
        if (
          labels.some(({ key, value }) => /^(tags|constraint)/.test(key) && /internal|private/i.test(value))
        )
          reject("its constraint label may select an internal proxy");
        allowOnly(labels, topKeys, "the Traefik labels");
        allowOnly(router, routerKeys, "the router");
        if (router.some(({ key, value }) => labelValue(router, key) !== value))
          reject("two of its labels differ only in case");
        if ((labelValue(router, "tls.options") ?? "default") !== "default")
          reject("its TLS options may require client certificates");
        if (noMiddleware) reject(noMiddleware);
      });
      const noHost = host === anyHost && !refusal ? "its rule names no host" : undefined;
      const problem = noHost ?? restriction ?? (candidate.route.redirect ? undefined : noPort);
      candidate.mayRestrict = restriction !== undefined && rule !== undefined && !candidate.onlyUpgrades;
      candidate.refusal = problem && `the router ${name} is not translated, because ${problem}`;
      return candidate;
    },
  );
}

function applyService({ draft, route }: Candidate, service: readonly Label[]): void {
  const port = labelValue(service, "loadbalancer.server.port");
  const scheme = labelValue(service, "loadbalancer.server.scheme") ?? "http";
  if (!/^(http|h2c)$/.test(scheme))
    reject(`the scheme ${scheme} is not supported for replicas, which need a port for plain HTTP`);
  route.h2c = scheme === "h2c";
  route.port = port === undefined ? onlyPort(draft) : wholeNumber(port);
  allowOnly(service, serviceKeys, "its service");
  if (!boolean(labelValue(service, "loadbalancer.passhostheader") ?? "true"))
    reject("passhostheader=false is not supported");
  route.sticky = below(service, "loadbalancer.sticky").some(
    ({ key, value }) => key.includes(".") || !/^false$/i.test(value),
  );
}

function onlyPort(draft: Draft): number {
  const published = draft.list<PublishedPort>("publish").filter(({ protocol }) => protocol === "tcp");
  const [port, ...others] = new Set([...draft.exposedPorts, ...published.map((each) => each.port)]);
  return port && others.length === 0
    ? port
    : reject("it has no label loadbalancer.server.port, and no single exposed port");
}

/** `*` is the name of the router and of its service, and the start of a middleware's name. */
const v1Keys: Readonly<Record<string, string>> = {
  port: "services.*.loadbalancer.server.port",
  protocol: "services.*.loadbalancer.server.scheme",
  "frontend.passhostheader": "services.*.loadbalancer.passhostheader",
  "backend.loadbalancer.stickiness": "services.*.loadbalancer.sticky.cookie",
  "frontend.rule": "routers.*.rule",
  "frontend.priority": "routers.*.priority",
  "frontend.entrypoints": "routers.*.entrypoints",
  "frontend.redirect.entrypoint": "middlewares.*-redirect.redirectscheme.scheme",
  "frontend.redirect.permanent": "middlewares.*-redirect.redirectscheme.permanent",
  "frontend.auth.basic": "middlewares.*-auth.basicauth.users",
  "frontend.auth.basic.users": "middlewares.*-auth.basicauth.users",
  "frontend.whitelist.sourcerange": "middlewares.*-allow.ipallowlist.sourcerange",
};

/** A service that has the labels of both versions keeps those of v2. */
function withoutV1(labels: readonly Label[], { name, problems }: Draft): Label[] {
  const rule = labels.find(({ key }) => key === "frontend.rule");
  const current = labels.filter(({ key }) => !entryOf(v1Keys, key) && !/^(frontend\.|backend\b)/.test(key));
  if (current.some(({ key }) => key.startsWith("http.routers."))) {
    for (const { key } of labels.filter((label) => !current.includes(label)))
      problems.ignore(`Traefik's ${key}`);
    return current;
  }
  if (!rule) return [...labels];
  const parts = rule.value
    .split(";")
    .flatMap((part) => (part.trim() ? [part.trim().split(/\s*:(.*)/s)] : []));
  const calls = parts.map(
    ([matcher = "", values]) =>
      `${matcher.replace(/(?<=prefix)strip$/i, "")}(\`${commaList(values).join("`,`")}\`)`,
  );
  const renamed = labels.flatMap((label) => {
    const key =
      entryOf(v1Keys, label.key) ??
      label.key.replace(/^frontend\.headers\./, "middlewares.*-headers.headers.");
    if (/^backend(\.loadbalancer\.(swarm|method))?$/.test(key)) {
      problems.ignore(`Traefik's ${key}`);
      return [];
    }
    return key === label.key
      ? label
      : {
          ...label,
          key: `http.${key.replace("*", name)}`,
          value: label === rule ? calls.join(" && ") : label.value,
        };
  });
  const stripped = parts.find(([matcher = ""]) => /^pathprefixstrip$/i.test(matcher))?.[1];
  if (stripped)
    renamed.push({ ...rule, key: `http.middlewares.${name}-strip.stripprefix.prefixes`, value: stripped });
  const middlewares = namesIn(below(renamed, "http.middlewares")).join();
  return [...renamed, { ...rule, key: `http.routers.${name}.middlewares`, value: middlewares }];
}
