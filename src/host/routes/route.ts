/**
 * The one declaration of an HTTP route. From it derive its registration and validation (serve-routes.ts), the OpenAPI document, the access
 * checks of both kinds of cluster, the audit log, the filter of `agent ui`, and the typed clients of the CLI and the dashboard.
 */
import type { FastifyReply, FastifyRequest, RouteShorthandOptions } from "fastify";
import { type Access, type AccessOf, type ChangeNotes, type Described, isReading } from "./core/access.ts";
import type { CommandOptions, CommandRequest, LeaderCommand } from "./core/leader-command.ts";
import type { ParamsOf, RouteKey, Signature } from "./core/request.ts";
import type { Paging } from "./schema/pages.ts";
import type { Operation, Properties, Schema, Shape } from "./schema/schema.ts";

export interface DashboardUse {
  /** The query parameters and body fields that the page may send. */
  readonly fields?: readonly string[];
  /** Checks the parsed body, instead of `fields`. */
  readonly accepts?: (body: unknown) => boolean;
}

/** The parts of a declaration that do not depend on its handler. */
export interface Declaration
  extends Access,
    Described,
    CommandOptions,
    Omit<Operation, "responses" | "route" | "roles"> {
  /** Null for no body. */
  readonly response: Schema | null;
  /** Of a success. Default: 200. */
  readonly statuses?: readonly number[];
  /** From `pageOf`. The handler returns the whole list. */
  readonly paging?: Paging;
  /** Turns validation off, and the handler receives `unknown`. Routes that idle agents call need it, because validation loads ajv. */
  readonly parsedByHandler?: true;
  readonly bodyLimit?: number;
  /** `agent ui` forwards a request only if its route has this. */
  readonly dashboard?: DashboardUse;
}

export interface Route<Modules = never, Types extends Signature = Signature> extends Declaration {
  readonly key: Types["key"];
  /** Absent in a compatible API, which registers its routes itself. */
  readonly handle?: (request: FastifyRequest, modules: Modules, reply: FastifyReply) => unknown;
  /** In place of `handle`, for a command that runs on the leader (core/leader-command.ts). */
  readonly onLeader?: LeaderCommand["onLeader"];
  /** Further options for fastify, such as hooks. */
  readonly options?: (modules: Modules) => RouteShorthandOptions;
  /** Never set. */
  readonly types?: Types;
}

type Checked<IsParsedByHandler, Value> = [IsParsedByHandler] extends [true] ? unknown : Value;

type RequestOf<Key extends RouteKey, Query, Body, IsParsedByHandler> = FastifyRequest<{
  Params: ParamsOf<Key>;
  Querystring: { readonly [Name in keyof Query]?: Checked<IsParsedByHandler, string> } & Readonly<
    Record<string, unknown>
  >;
  Body: Checked<IsParsedByHandler, Body>;
}>;

/** A request as the leader gets it. */
interface ForwardedRequest<Key extends RouteKey, Query, Body> extends CommandRequest<Body> {
  readonly params: ParamsOf<Key>;
  readonly query: { readonly [Name in keyof Query]?: string };
}

/** Returns the function that declares routes whose `handle` receives `Modules`, or whose `onLeader` receives `Target`. */
export function routesWith<Modules, Target = never>() {
  return <
    const Key extends RouteKey,
    Response = undefined,
    Body = undefined,
    Query extends Properties = Record<never, never>,
    IsParsedByHandler extends true | undefined = undefined,
    Dashboard extends DashboardUse | undefined = undefined,
  >(
    key: Key,
    declaration: Omit<
      Declaration,
      "query" | "body" | "response" | "parsedByHandler" | "dashboard" | "event"
    > & {
      readonly query?: Query;
      readonly body?: Schema<Body>;
      readonly response: Schema<Response> | null;
      readonly parsedByHandler?: IsParsedByHandler;
      readonly dashboard?: Dashboard;
      readonly options?: (modules: Modules) => RouteShorthandOptions;
      readonly event?: NoInfer<
        ((request: RequestOf<Key, Query, Body, IsParsedByHandler>, response: Response) => ChangeNotes) | null
      >;
      readonly onLeader?: NoInfer<
        (request: ForwardedRequest<Key, Query, Body>, target: Target) => Promise<Response>
      >;
      readonly handle?: NoInfer<
        (
          request: RequestOf<Key, Query, Body, IsParsedByHandler>,
          modules: Modules,
          reply: FastifyReply,
        ) => Response | FastifyReply | Promise<Response | FastifyReply>
      >;
    },
  ) => {
    type Types = {
      key: Key;
      query: Shape<Query>;
      body: Body;
      response: Response;
      isForDashboard: Dashboard extends undefined ? false : true;
    };
    return { ...declaration, key } as Route<Modules, NoInfer<Types>>;
  };
}

/** The tags of the OpenAPI document; store/api/openapi/document.ts describes them. */
export type Tag =
  | "Services"
  | "Volumes"
  | "Images"
  | "Units"
  | "Network"
  | "Security"
  | "Upgrades"
  | "Agent"
  | "Monitoring"
  | "Dashboard"
  | "fleet";

/** Routes that are served together, with the same modules and the same form of errors. */
export interface RouteGroup<Modules = never> {
  readonly tag: Tag;
  readonly routes: readonly Route<Modules>[];
  /** Responds to what a handler throws, or throws it on. Default: `replyWithError`. */
  readonly onError?: (reply: FastifyReply, error: unknown, modules: Modules) => FastifyReply;
  /** The error for a request that does not match its schema. Default: `agent-api.invalid-request`. */
  readonly invalid?: (message: string) => Error;
  /** Handlers receive the body as text, whatever its content type. */
  readonly hasTextBodies?: true;
  /** Handlers receive the body as a Readable of any length, whatever its content type. */
  readonly hasStreamBodies?: true;
  /** For a compatible API: the access to the aliases and unsupported methods that it registers too. */
  readonly otherRoutes?: AccessOf;
}

/** The types of all routes of these groups, as a union. */
export type SignatureOf<Group extends RouteGroup> = NonNullable<Group["routes"][number]["types"]>;

export function accessTable(groups: readonly Pick<RouteGroup, "routes" | "otherRoutes">[]): AccessOf {
  const declared = new Map<string, Declaration>(
    groups.flatMap(({ routes }) => routes.map((each) => [each.key, each])),
  );
  const compatible = groups.filter(({ otherRoutes }) => otherRoutes !== undefined);
  return (method, url) => {
    let access = declared.get(`${isReading(method) ? "GET" : method} ${url}`) as ReturnType<AccessOf>;
    for (const { otherRoutes } of compatible) access ??= otherRoutes?.(method, url);
    return access;
  };
}
