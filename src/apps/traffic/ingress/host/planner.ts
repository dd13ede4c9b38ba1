/** Turns a state and its secrets into a configuration and certificates that HAProxy accepts. It changes nothing that HAProxy uses. */

import { totalmem } from "node:os";
import { routeId, type ServedRoute } from "../../../spec/model/route.ts";
import { parseUsers, type Users } from "../../../spec/model/users.ts";
import type { PlannedRoute } from "../core/backend.ts";
import { certificateChanges, chooseCertificates, cleanPem, type Presented } from "../core/certificates.ts";
import { type ProxyConfig, planRoute, renderConfig } from "../core/config.ts";
import { planLogins } from "../core/forward-auth.ts";
import { secretKey } from "../core/names.ts";
import type { ProxyState, SecretRef } from "../core/state.ts";
import type { Checker } from "./checker.ts";
import { hasIpv6, openFilesLimit } from "./program.ts";
import type { SecretCache } from "./secret-cache.ts";

export interface ConfigPlan {
  readonly config: ProxyConfig;
  /** By `routeId`. */
  readonly problems: ReadonlyMap<string, string>;
}

export interface CertificatePlan {
  readonly certificates: readonly Presented[];
  /** By file, of the new and renewed ones. */
  readonly pems: ReadonlyMap<string, string>;
  /** By host. */
  readonly problems: ReadonlyMap<string, string>;
}

export function secretsOf({ routes, certificates }: ProxyState): SecretRef[] {
  return [
    ...routes.flatMap(({ route }) => usersOf(route) ?? []),
    ...certificates.map(({ name, version }) => ({ name, version })),
  ];
}

function usersOf({ basicAuth, usersVersion = 0 }: ServedRoute): SecretRef | null {
  return basicAuth ? { name: basicAuth, version: usersVersion } : null;
}

export class Planner {
  readonly #directory: string;
  readonly #secrets: SecretCache;
  /** HAProxy's errors for the current routes and certificates, so that each is searched for only once. */
  #rejectedRoutes = new Map<string, string>();
  #rejectedCertificates = new Map<string, string>();

  constructor(directory: string, secrets: SecretCache) {
    this.#directory = directory;
    this.#secrets = secrets;
  }

  /** `accepted` is a configuration that needs no check. */
  async config(state: ProxyState, accepted: string | null, checker: Checker): Promise<ConfigPlan> {
    const host = { hasIpv6: hasIpv6(), memoryBytes: totalmem(), openFiles: await openFilesLimit() };
    const render = (routes: readonly PlannedRoute[]): ProxyConfig =>
      renderConfig({ ...state, ...host, routes, directory: this.#directory });
    const planned: PlannedRoute[] = [];
    const logins = planLogins(state.routes);
    for (const { route } of state.routes)
      planned.push(planRoute(route, await this.#users(route), logins.get(route)));
    const known = this.#rejectedRoutes;
    const withProblems = (): PlannedRoute[] =>
      planned.map(({ route, ...rest }) => {
        const problem = known.size > 0 && known.get(JSON.stringify(route));
        return problem ? { route, problem } : { route, ...rest };
      });
    let routes = withProblems();
    let config = render(routes);
    if (config.text !== accepted) {
      const all = routes;
      const rejected = await checker.routes(all, (some) => (some === all ? config : render(some)));
      for (const [{ route, users }, error] of rejected)
        known.set(
          JSON.stringify(route),
          // The error could quote a password.
          users
            ? `HAProxy rejects the route or the users in the secret ${route.basicAuth}; create hashes with htpasswd -nB USER`
            : `HAProxy rejects the route: ${error}`,
        );
      if (rejected.size > 0) {
        routes = withProblems();
        config = render(routes);
      }
    }
    const failed = routes.flatMap(({ route, problem }) => (problem ? { route, problem } : []));
    const keys = new Set(failed.map(({ route }) => JSON.stringify(route)));
    this.#rejectedRoutes = new Map([...known].filter(([key]) => keys.has(key)));
    return { config, problems: new Map(failed.map(({ route, problem }) => [routeId(route), problem])) };
  }

  async certificates(
    state: ProxyState,
    current: readonly Presented[],
    checker: Checker,
  ): Promise<CertificatePlan> {
    const loaded = new Set(current.map(secretKey));
    const rejected = new Map<string, string>();
    const unchecked = new Map<string, string>();
    for (const certificate of state.certificates) {
      const key = secretKey(certificate);
      if (loaded.has(key) || !this.#secrets.has(certificate)) continue;
      const pem = this.#rejectedCertificates.has(key) ? null : await this.#pem(certificate);
      if (pem) unchecked.set(key, pem);
      else
        rejected.set(key, this.#rejectedCertificates.get(key) ?? "it lacks a chain or a key in PEM format");
    }
    const errors = await checker.certificates([...unchecked.values()]);
    for (const [key, pem] of unchecked) if (errors.has(pem)) rejected.set(key, errors.get(pem)!);
    this.#rejectedCertificates = rejected;

    const isUsable = (ref: SecretRef): boolean =>
      loaded.has(secretKey(ref)) || (unchecked.has(secretKey(ref)) && !rejected.has(secretKey(ref)));
    const certificates = chooseCertificates(state.certificates, current, isUsable);
    const { added, renewed } = certificateChanges(current, certificates);
    const pems = new Map<string, string>();
    for (const each of [...added, ...renewed]) pems.set(each.file, (await this.#pem(each))!);
    const problems = new Map<string, string>();
    for (const certificate of state.certificates.filter((each) => !isUsable(each))) {
      const reason = rejected.get(secretKey(certificate)) ?? this.#secrets.problemOf(certificate);
      for (const host of certificate.hosts)
        problems.set(host, `cannot load the new certificate for ${host}: ${reason}`);
    }
    return { certificates, pems, problems };
  }

  async #pem(ref: SecretRef): Promise<string | null> {
    return cleanPem((await this.#secrets.read(ref)) ?? "");
  }

  async #users(route: ServedRoute): Promise<Users | null> {
    const ref = usersOf(route);
    if (!ref) return null;
    const text = await this.#secrets.read(ref);
    return text === null ? { problem: this.#secrets.problemOf(ref) } : parseUsers(text);
  }
}
