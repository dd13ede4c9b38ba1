/** Assembles the OpenAPI 3.1 document. */
import { STATUS_CODES } from "node:http";
import type { Role, Roles } from "../../../host/routes/core/access.ts";
import type { RouteGroup, Tag } from "../../../host/routes/route.ts";
import {
  apiError,
  isOptional,
  type Json,
  type Operation,
  type Section,
  text,
} from "../../../host/routes/schema/schema.ts";
import type { DocumentFacts } from "./route.ts";

/** In the order of the document. Errors have the form `apiError` unless the tag says otherwise. */
const tags: Readonly<Record<Tag, Pick<Section, "description"> & Partial<Section>>> = {
  Services: {
    description: "Services, jobs, events, logs and secrets. Secrets need a cluster created by `agent init`.",
  },
  Volumes: { description: "Volumes and their backups." },
  Images: { description: "Container images, and logins for registries." },
  Units: { description: "Operations on units and machines that fleet's API lacks." },
  Network: { description: "The overlay network." },
  Security: {
    description:
      "Hosts, join tokens, credentials and the CA. Only on servers of a cluster created by `agent init`.",
  },
  Upgrades: { description: "Upgrades of a whole cluster created by `agent init`." },
  Agent: { description: "The state of the cluster as this agent sees it." },
  Monitoring: {
    description: "Health checks, version and metrics, as in etcd.",
    error: text("Method Not Allowed\n"),
  },
  Dashboard: {
    description: "The files of the dashboard. They hold no cluster data.",
    error: text("Not Found\n"),
  },
  fleet: {
    description: "fleet's API, also served under /v1-alpha. Responses omit empty strings, lists and maps.",
  },
};

const roleOrder: readonly Role[] = [
  "admin",
  "operator",
  "deployer",
  "viewer",
  "metrics",
  "application",
  "service",
  "worker",
];

const introduction = `The HTTP routes of an agent's client port.

\`x-roles\` lists the roles that may call an operation on a cluster created by \`agent init\`. Operations marked \
\`x-internal\` are for other agents and may change in any release. \`x-registered-routes\` lists the routes of this \
agent, which depend on its role and flags. Later releases may add fields to any response.`;

const securitySchemes = {
  certificate: {
    type: "mutualTLS",
    description:
      "A client certificate, such as one from `agent credentials create`. Required after `agent init`.",
  },
  password: { type: "http", scheme: "basic", description: "A user of the store. Not accepted under /v3." },
  token: {
    type: "apiKey",
    in: "header",
    name: "Authorization",
    description: "A token from POST /v3/auth/authenticate.",
  },
};

export function sectionsOf(groups: readonly RouteGroup[]): Section[] {
  return Object.entries(tags).map(([name, tag]) => {
    const routes = groups.filter((group) => group.tag === name).flatMap((group) => group.routes);
    const operations = routes.map(({ key, response, statuses = [200], ...rest }) => [
      key,
      { ...rest, responses: Object.fromEntries(statuses.map((status) => [status, response])) },
    ]);
    return { name, error: apiError, ...tag, operations: Object.fromEntries(operations) };
  });
}

export function openApiDocument(sections: readonly Section[], facts: DocumentFacts): string {
  const paths: Record<string, Record<string, object>> = {};
  for (const section of sections) {
    for (const [key, operation] of Object.entries(section.operations)) {
      const [method = "", url = ""] = key.split(" ");
      const path = url.replace(/:(\w+)/g, "{$1}").replace("*", "{path}");
      const route = operation.route ?? url;
      paths[path] ??= {};
      paths[path][method.toLowerCase()] = {
        operationId: `${method.toLowerCase()}${path.replace(/[^a-z\d]+([a-z\d]?)/gi, (_, next) => next.toUpperCase())}`,
        ...describe(operation, path, section),
        "x-route": route,
        "x-roles": operation.anonymous ? ["anonymous"] : sorted(operation.roles),
      };
    }
  }
  const schemas: Record<string, unknown> = Object.assign({}, ...sections.map((each) => each.components));
  return JSON.stringify({
    openapi: "3.1.0",
    info: { title: "Argosy", version: facts.version, description: introduction },
    servers: [{ url: "/" }],
    // The empty requirement is a cluster without authentication.
    security: [{ certificate: [] }, { password: [] }, { token: [] }, {}],
    tags: sections.map(({ name, description }) => ({ name, description })),
    paths: withReferences(paths, schemas),
    components: { securitySchemes, schemas },
    "x-registered-routes": facts.routes.map(([methods, url]) => ({ url, methods: [methods].flat() })),
  });
}

function sorted(roles: Roles | undefined): Roles | undefined {
  return roles && roleOrder.filter((role) => roles.includes(role));
}

function describe(operation: Operation, path: string, section: Section): object {
  const { summary, description, query = {}, body, errors } = operation;
  const inPath = [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => ({
    name,
    in: "path",
    required: true,
    schema: { type: "string" },
  }));
  const inQuery = Object.entries(query).map(([name, schema]) => ({
    name,
    in: "query",
    required: !isOptional(schema),
    description: schema.description,
    schema,
  }));
  const link = {
    description: 'The next page, as `rel="next"`. Absent on the last page.',
    schema: { type: "string" },
  };
  const successes = Object.entries(operation.responses).map(([status, schema]) => [
    status,
    {
      description: STATUS_CODES[status],
      headers: query.cursor && { Link: link },
      content: schema ? content(schema, operation.responseType) : undefined,
    },
  ]);
  const access = { 401: "Credentials are missing or wrong", 403: "The caller lacks permission" };
  const failures = Object.entries({
    ...((body || query.cursor) && { 400: "The request is malformed" }),
    ...(!operation.anonymous && access),
    ...errors,
    default:
      "Another error. Status 503 means that there is no leader or the store is unavailable; try again.",
  }).map(([status, meaning]) => {
    const type = section.error.type === "string" ? "text/plain" : "application/json";
    // The guard of a secured cluster rejects requests in one form, whatever the API.
    const isAccess = status in access && section.error !== apiError;
    const schema = isAccess && type !== "text/plain" ? { anyOf: [section.error, apiError] } : section.error;
    const guard = isAccess && { "application/json": { schema: apiError } };
    return [status, { description: meaning, content: { ...guard, [type]: { schema } } }];
  });
  return {
    tags: [section.name],
    summary,
    description,
    "x-internal": operation.internal,
    security: operation.anonymous && [],
    parameters: [...inPath, ...inQuery],
    requestBody: body && {
      required: !acceptsEmptyObject(body),
      content: content(body, operation.bodyType),
    },
    responses: Object.fromEntries([...successes, ...failures]),
  };
}

function acceptsEmptyObject({ properties, required = [] }: Json): boolean {
  return properties !== undefined && (required as string[]).length === 0;
}

function content(schema: Json, type = "application/json"): object {
  return { [type]: { schema, example: exampleOf(schema) } };
}

/** The schema's own example, or one assembled from those of its parts. */
function exampleOf(schema: Json): unknown {
  const { examples, anyOf, items } = schema as { examples?: unknown[]; anyOf?: Json[]; items?: Json };
  if (examples) return examples[0];
  if (anyOf) return exampleOf(anyOf[0]!);
  if (items) return [exampleOf(items)];
  return Object.fromEntries(
    Object.entries(schema.properties ?? {}).map(([name, each]) => [name, exampleOf(each)]),
  );
}

/** Moves each schema with a title to `schemas`, and refers to it there. */
function withReferences(value: unknown, schemas: Record<string, unknown>): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((each) => withReferences(each, schemas));
  const { title } = value as Json;
  const reference = { $ref: `#/components/schemas/${title}` };
  if (typeof title === "string" && title in schemas) return reference;
  const copy = Object.fromEntries(
    Object.entries(value).map(([key, each]) => [key, withReferences(each, schemas)]),
  );
  if (typeof title !== "string") return copy;
  schemas[title] = copy;
  return reference;
}
