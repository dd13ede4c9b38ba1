/** Protection that labels define but attach to no route. The proxy's own configuration may apply it to all, as on an entry point. */
import { isProtected } from "../../model/route.ts";
import { type Candidate, commaList, type Label, type LabeledService } from "./candidate.ts";
import { refuse } from "./overlaps.ts";

const guardKey =
  /^traefik\.http\.middlewares\.([^.]+)\.(basicauth|digestauth|forwardauth|ipallowlist|ipwhitelist|plugin)\./;
const v1GuardKey = /^traefik\.frontend\.(auth|whitelist)/;
const globalCaddyGuardKey = /^(caddy(?:_\d+)?)\.(?:\d+_)?(default_bind|basic_?auth|forward_auth|import)\b/;

/** Refuses the routes that would be public, although such a guard may have protected them. */
export function refuseBehindHiddenGuards(
  candidates: readonly Candidate[],
  services: readonly LabeledService[],
): void {
  const all = services.flatMap(({ labels }) =>
    labels.map((each) => ({ ...each, key: each.key.toLowerCase() })),
  );
  const used = usedMiddlewares(all);
  const unused = all.filter(({ key }) => guardKey.test(key) && !used.has(guardKey.exec(key)![1]!));
  const global = services.flatMap(({ labels }) => labels.filter((each) => isGlobalCaddyGuard(each, labels)));
  for (const { draft, labels } of services) {
    // A login service must be reachable without a login.
    const names = [draft.name, ...draft.list<string>("aliases")];
    const ownLogins = unused
      .filter(
        ({ key, value }) => key.endsWith(".address") && names.includes(URL.parse(value)?.hostname ?? ""),
      )
      .map(({ key }) => guardKey.exec(key)![1]);
    const middleware = unused
      .map(({ key }) => guardKey.exec(key)![1])
      .find((name) => !ownLogins.includes(name));
    const label = labels.find(({ key }) => v1GuardKey.test(key.toLowerCase())) ?? global[0];
    const reason = middleware
      ? `no router uses the middleware ${middleware}, so it may protect a whole entry point`
      : label && `the label ${label.key} may restrict access to it`;
    if (!reason) continue;
    for (const each of candidates)
      if (each.draft === draft && !each.refusal && !each.route.redirect && !isProtected(each.route))
        refuse(each, reason);
  }
}

/** Those that a router names, also through chains. */
function usedMiddlewares(labels: readonly Label[]): Set<string> {
  const namesOf = ({ value }: Label): string[] =>
    commaList(value.toLowerCase()).map((name) => name.split("@")[0]!);
  const used = new Set(
    labels.filter(({ key }) => /^traefik\.http\.routers\.[^.]+\.middlewares/.test(key)).flatMap(namesOf),
  );
  const byKey = Map.groupBy(labels, ({ key }) => key);
  for (const name of used)
    for (const member of byKey.get(`traefik.http.middlewares.${name}.chain.middlewares`)?.flatMap(namesOf) ??
      [])
      used.add(member);
  return used;
}

/** A block without an address has Caddy's global options. */
function isGlobalCaddyGuard({ key }: Label, labels: readonly Label[]): boolean {
  const block = globalCaddyGuardKey.exec(key)?.[1];
  return block !== undefined && !labels.some((each) => each.key === block && each.value !== "");
}
