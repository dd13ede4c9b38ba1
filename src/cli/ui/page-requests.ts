/**
 * `agent ui` forwards only the routes that are declared for the dashboard, so a session cannot fetch the recovery key, tokens, credentials
 * or a snapshot, submit units or remove services. A request is rebuilt from the parts that were checked, so the server cannot read it
 * differently.
 */
import { routeGroups } from "../../agent/routes.ts";
import type { HttpRequest } from "../../host/routes/core/request.ts";
import type { Route, RouteGroup } from "../../host/routes/route.ts";
import { storeRequests } from "./store-requests.ts";

interface Rule {
  readonly key: string;
  readonly query: readonly string[];
  /** Absent if the request has no body. */
  readonly body: ((value: unknown) => boolean) | undefined;
}

function ruleOf({ key, query = {}, body, dashboard }: Route): Rule[] {
  if (!dashboard) return [];
  const { fields = [], accepts } = dashboard;
  const hasOnlyFields = (value: unknown): boolean =>
    value?.constructor === Object && Object.keys(value).every((name) => fields.includes(name));
  return [{ key, query: fields.filter((name) => name in query), body: body && (accepts ?? hasOnlyFields) }];
}

const rules: readonly Rule[] = [
  ...routeGroups.flatMap(({ routes }: RouteGroup) => routes.flatMap(ruleOf)),
  ...Object.entries(storeRequests).map(([key, body]) => ({ key, query: [], body })),
];

/** The request to forward, or null if the page never makes it. */
export function pageRequest(method: string, url: URL, body: string): HttpRequest | null {
  try {
    const segments = url.pathname.split("/").slice(1).map(decodeURIComponent);
    if (segments.some((segment) => /^\.{0,2}$|\//.test(segment))) return null;
    const rule = rules.find(({ key }) => isRoute(key, [`${method} `, ...segments]));
    const names = [...url.searchParams.keys()];
    if (!rule || !names.every((name, at) => rule.query.includes(name) && names.indexOf(name) === at))
      return null;
    const path = `/${segments.map(encodeURIComponent).join("/")}${names.length > 0 ? `?${url.searchParams}` : ""}`;
    if (!rule.body) return body === "" ? { method, path, body: undefined } : null;
    // A watch has one JSON value per line.
    const values = (path === "/v3/watch" ? body.split("\n") : [body]).map((text): unknown =>
      JSON.parse(text),
    );
    if (!values.every(rule.body)) return null;
    return { method, path, body: values.map((value) => JSON.stringify(value)).join("\n") };
  } catch (error) {
    if (error instanceof URIError || error instanceof SyntaxError) return null;
    throw error;
  }
}

function isRoute(route: string, given: readonly string[]): boolean {
  const parts = route.split("/");
  return (
    parts.length === given.length && parts.every((part, at) => part.startsWith(":") || part === given[at])
  );
}
