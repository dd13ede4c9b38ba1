/** Builds requests for the CLI and the dashboard. Their types come from the route declarations (../route.ts). */

/** The method and the URL pattern, as in `GET /argosy/v1/services/:name`. */
export type RouteKey = `${"GET" | "POST" | "PUT" | "PATCH" | "DELETE"} /${string}`;

type ParamNames<Key> = Key extends `${string}:${infer Name}/${infer Rest}`
  ? Name | ParamNames<Rest>
  : Key extends `${string}:${infer Name}`
    ? Name
    : never;

export type ParamsOf<Key> = { readonly [Name in ParamNames<Key>]: string };

/** What a client needs to know of a route. */
export interface Signature {
  readonly key: RouteKey;
  readonly query: unknown;
  readonly body: unknown;
  readonly response: unknown;
  readonly isForDashboard: boolean;
}

/** A part of the input is not allowed if it has no fields, and may be left out if none is required. */
type Part<Name extends string, Value> = [keyof Value] extends [never]
  ? { readonly [N in Name]?: never }
  : Record<never, never> extends Value
    ? { readonly [N in Name]?: Value }
    : { readonly [N in Name]: Value };

export type Input<Route extends Signature> = Part<"params", ParamsOf<Route["key"]>> &
  Part<"query", Route["query"]> &
  Part<"body", Route["body"]>;

/** The arguments that follow the key in a call. */
export type InputArguments<Route extends Signature, Options = unknown> =
  Record<never, never> extends Input<Route>
    ? [input?: Input<Route> & Options]
    : [input: Input<Route> & Options];

export interface HttpRequest {
  readonly method: string;
  /** With the query. */
  readonly path: string;
  readonly body: string | undefined;
}

/** Encodes the parameters. Query parameters that are undefined are left out. */
export function requestOf(key: RouteKey, input: object = {}): HttpRequest {
  const { params = {}, query = {}, body } = input as { params?: object; query?: object; body?: unknown };
  const [method = "", url = ""] = key.split(" ");
  const path = url.replace(/:(\w+)/g, (_, name) => encodeURIComponent(Reflect.get(params, name)));
  const search = Object.entries(query)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}=${encodeURIComponent(value)}`);
  return {
    method,
    path: search.length > 0 ? `${path}?${search.join("&")}` : path,
    body: JSON.stringify(body),
  };
}
