/** What the readers of Traefik's and Caddy's labels have in common. */
import { hash } from "node:crypto";
import { type Route, routeLimits } from "../../model/route.ts";
import type { Draft } from "../draft.ts";
import { type Origin, reject } from "../problems.ts";

export interface Label {
  readonly key: string;
  readonly value: string;
  readonly origin: Origin;
}

export interface LabeledService {
  readonly draft: Draft;
  readonly labels: readonly Label[];
}

/** A route that labels ask for. A refused one stays in the list, because other routes must not serve its requests. */
export interface Candidate {
  readonly draft: Draft;
  readonly origin: Origin;
  route: { -readonly [Key in keyof Route]: Route[Key] };
  /** Of two candidates that match a request, the labels' own proxy chooses the higher one. */
  readonly priority: number;
  refusal?: string | undefined;
  /** It may restrict access to this service, or to any service of the deploy. */
  guards?: "service" | "deploy" | undefined;
  /** It has a matcher, entry point, middleware or directive that is not translated, and that may turn clients away. */
  mayRestrict?: boolean;
  /** The labels' own proxy also matches `/apix` with the path `/api`. */
  matchesPartOfSegment?: boolean;
  /** Its rule matches only some of the requests of `route`. */
  readonly isApproximate?: boolean;
  /** It redirects HTTP to HTTPS, as the ingress does for any route. */
  onlyUpgrades?: boolean;
  /** Its replicas expect X-Forwarded-Proto: https in every request. */
  claimsHttps?: boolean;
  /** How the route differs from what its labels ask for. */
  readonly differences: string[];
  /** The value of the secret `route.basicAuth`. */
  users?: string;
}

/** The limit of spec/model/users.ts. */
const bcryptCostMax = 12;

/** `users` are USER:HASH. */
export function requireUsers(candidate: Candidate, name: string, users: readonly string[]): void {
  if (candidate.users) reject("it has basic authentication twice");
  const isUsable = (user: string): boolean => /^[^\s:#]+:\$(2[aby]|[56])\$[\w./$=]{20,200}$/.test(user);
  if (users.length === 0 || users.length > 200 || !users.every(isUsable))
    reject(
      "basic authentication needs bcrypt or SHA-crypt hashes (htpasswd -B), with $$ for each $ in Compose",
    );
  // The proxy would respond with 503. Caddy's default cost is 14.
  if (users.some((user) => Number(/:\$2.\$(\d+)/.exec(user)?.[1]) > bcryptCostMax))
    reject(`a bcrypt hash has a cost above ${bcryptCostMax} (create it with htpasswd -nB USER)`);
  candidate.users = `${users.join("\n")}\n`;
  candidate.route.basicAuth = `${candidate.draft.name}-users-${hash("sha256", name).slice(0, 8)}`;
}

export function requireLogin(
  { route }: Candidate,
  login: NonNullable<Route["forwardAuth"]>,
  headers: readonly string[],
): void {
  if (route.forwardAuth) reject("it has two login services");
  route.forwardAuth = { ...login, ...(headers.length > 0 && { headers }) };
}

export function setHeader({ route }: Candidate, name: string, value: string): void {
  const others = route.headers?.filter((each) => each.name.toLowerCase() !== name.toLowerCase()) ?? [];
  if (others.length >= routeLimits.headers) reject(`it sets more than ${routeLimits.headers} headers`);
  route.headers = [...others, { name, value }];
}

export function commaList(text = ""): string[] {
  return text.split(",").flatMap((item) => item.trim() || []);
}

/** The entries whose keys start with `prefix.`, without it. The key `prefix` itself becomes the empty key. */
export function below(labels: readonly Label[], prefix: string): Label[] {
  return labels.flatMap((label) =>
    `${label.key}.`.startsWith(`${prefix}.`) ? { ...label, key: label.key.slice(prefix.length + 1) } : [],
  );
}

export function labelValue(labels: readonly Label[], key: string): string | undefined {
  return labels.find((label) => label.key === key)?.value;
}

/** The distinct first parts of the keys. */
export function namesIn(labels: readonly Label[]): string[] {
  return [...new Set(labels.map(({ key }) => key.split(".")[0]!))];
}

/** Rejects a key that `known` does not match, because it might restrict access. */
export function allowOnly(labels: readonly Label[], known: RegExp, owner: string): void {
  const other = labels.find(({ key }) => !known.test(key));
  if (other) reject(`${other.key} of ${owner} is not supported`);
}

/** Counts labels towards the deploy's limits, because any number of routes can share them. */
export function countLabels(
  { draft, origin }: Candidate,
  labels: readonly Pick<Label, "key" | "value">[],
): void {
  draft.problems.spend(origin, "values", labels.length);
  for (const { key, value } of labels) draft.problems.spend(origin, "characters", key.length + value.length);
}
