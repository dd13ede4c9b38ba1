/**
 * The requests of one HTTP check, and its result. The first request names the replica's address. Django and Rails reject that or redirect
 * it to HTTPS before any of the application runs, so it is then repeated as the ingress would send it.
 */
import { localName } from "../../../spec/model/names.ts";
import type { Route } from "../../../spec/model/route.ts";
import type { ClusterView } from "./volume-gate.ts";

export interface CheckRequest {
  readonly path: string;
  /** The Host header of a request with X-Forwarded-Proto: https. Without it, the request is plain and names the address. */
  readonly host?: string;
}

export interface CheckFailure {
  readonly problem: string;
  readonly status?: number;
  readonly isTimeout?: true;
}

export type CheckResponse =
  | { readonly status: number; readonly location?: string | undefined }
  | (CheckFailure & { readonly status?: never });

export interface HttpCheck {
  readonly path: string;
  /** ADDRESS:PORT. */
  readonly authority: string;
  readonly names: () => readonly string[];
  /** The `host` of an earlier result. It is tried first, because frameworks log or mail each request that they reject. */
  readonly knownHost: string | undefined;
  /** False for a replica of an earlier release, which an upgrade must not restart. */
  readonly verifiesRedirects: boolean;
  readonly isPrimary: boolean;
}

export interface CheckResult {
  readonly failure: CheckFailure | null;
  /** The Host header that reached the application. */
  readonly host?: string;
}

type Exchange<Result> = Generator<CheckRequest, Result, CheckResponse>;

const routeNamesMax = 8;
/** Those of Django, of Rails, and of RFC 9110, section 15.5.20. */
const wrongHostStatuses: readonly number[] = [400, 403, 421];

/** The routes are not in the unit, because a change of routes replaces no replica. */
export function checkNames(
  { records }: ClusterView["registry"],
  { service, version, port }: { service: string; version: number; port: number },
): string[] {
  const routes = [`versions/${service}/${version}`, `endpoints/${service}`].flatMap((key): Route[] => {
    try {
      const record = JSON.parse(records.get(key)?.value ?? "{}");
      return (record.spec ?? record).routes.filter(
        ({ host, port }: Route) => port && /^[*a-z\d.-]{1,253}$/.test(host),
      );
    } catch {
      return [];
    }
  });
  const rank = (route: Route): number => (route.port === port ? 0 : 2) + (route.host.startsWith("*") ? 1 : 0);
  const hosts = new Set(routes.sort((a, b) => rank(a) - rank(b)).map(({ host }) => host.replace("*", "www")));
  return [...[...hosts].slice(0, routeNamesMax), "localhost", localName(service)];
}

export function* httpCheck(check: HttpCheck): Exchange<CheckResult> {
  const { path, knownHost, isPrimary } = check;
  if (knownHost) {
    const response = yield* send(check, knownHost);
    const failure = failureOf(response, knownHost);
    const isFinal = isBroken(response) || !failure || (isPrimary && !rejectsHost(response));
    if (isFinal && !redirectsToHttps(response, path)) return { failure, host: knownHost };
  }
  const plain = yield* send(check);
  if (redirectsToHttps(plain, path) && check.verifiesRedirects) return yield* behindRedirect(check);
  const failure = failureOf(plain);
  if (rejectsHost(plain)) return yield* withAcceptedHost(check, failure!);
  // A server with virtual hosts has no such page for an unknown name.
  if (plain.status === 404 && !isPrimary)
    for (const host of check.names()) {
      const { status } = yield* send(check, host);
      if (status === undefined) break;
      if (status >= 200 && status < 300) return { failure: null, host };
    }
  return { failure };
}

/** The redirect passes, as any other does, unless the application behind it is broken. */
function* behindRedirect(check: HttpCheck): Exchange<CheckResult> {
  let broken: CheckFailure | null = null;
  for (const host of [check.authority, ...check.names()]) {
    const response = yield* send(check, host);
    if (rejectsHost(response) || redirectsToHttps(response, check.path)) continue;
    const failure = failureOf(response, host);
    if (!failure || check.isPrimary) return { failure, host };
    if (isBroken(response)) broken ??= failure;
    if (failure.isTimeout) break;
  }
  return { failure: broken };
}

function* withAcceptedHost(check: HttpCheck, rejection: CheckFailure): Exchange<CheckResult> {
  const { path } = check;
  const names = check.names();
  let failure: CheckFailure = {
    ...rejection,
    problem: `${rejection.problem}, also with the Host header ${names[0]}; if the application checks that header, add this name to its list, such as ALLOWED_HOSTS or config.hosts`,
  };
  for (const host of names) {
    const response = yield* send(check, host);
    if (redirectsToHttps(response, path))
      failure = {
        problem: `the request for ${host} redirects to HTTPS; make the application trust X-Forwarded-Proto, as with SECURE_PROXY_SSL_HEADER, or exempt this path`,
      };
    else if (response.status === 404 && !check.isPrimary) failure = failureOf(response, host)!;
    else if (!rejectsHost(response)) {
      const result = failureOf(response, host);
      // An error is the normal response of a standby. For a health check, it does not show that the name is right.
      return { failure: result, ...((!result || (check.isPrimary && response.status)) && { host }) };
    }
  }
  return { failure };
}

/** Django redirects /health to /health/ without running the view. */
function* send({ path, verifiesRedirects }: HttpCheck, host?: string): Exchange<CheckResponse> {
  const response = yield { path, ...(host && { host }) };
  const withSlash = path.replace(/\?|$/, "/$&");
  if (!verifiesRedirects || locationOf(response) !== withSlash) return response;
  const target = yield { path: withSlash, ...(host && { host }) };
  return isBroken(target) ? target : response;
}

function locationOf(response: CheckResponse): string {
  return "location" in response && response.status >= 300 && response.status < 400
    ? (response.location ?? "")
    : "";
}

/** A redirect to another path, such as a login page, comes from the application itself. */
function redirectsToHttps(response: CheckResponse, path: string): boolean {
  const target = /^https:\/\/[^/?]+([^?]*)/i.exec(locationOf(response))?.[1];
  return target !== undefined && (target || "/") === path.split("?")[0];
}

function rejectsHost({ status = 0 }: CheckResponse): boolean {
  return wrongHostStatuses.includes(status);
}

function isBroken({ status }: CheckResponse): boolean {
  return status === undefined || status >= 500;
}

/** Null for 2xx and 3xx. Viewers read the text, so it omits the path, which may contain a token. */
export function failureOf(response: CheckResponse, host?: string): CheckFailure | null {
  if ("problem" in response) return response;
  const { status } = response;
  if (status >= 200 && status < 400) return null;
  return { problem: `the request returned ${status}${host ? ` for ${host}` : ""}`, status };
}
