/** The schemas of etcd's HTTP APIs. Those of the JSON gateway derive from the protobuf tables. They validate nothing. */

import type { Roles } from "../../../host/routes/core/access.ts";
import {
  choice,
  dictionary,
  either,
  flag,
  integer,
  type Json,
  list,
  nullable,
  type Operation,
  object,
  optional,
  type Schema,
  type Section,
  text,
  where,
} from "../../../host/routes/schema/schema.ts";
import * as admin from "../../state/wire/admin-messages.ts";
import * as concurrency from "../../state/wire/concurrency-messages.ts";
import * as wire from "../../state/wire/messages.ts";
import type { Codec, Field } from "../../state/wire/protobuf.ts";
import { routes } from "../gateway/routes.ts";

const streaming = /\/(Watch|LeaseKeepAlive|Snapshot|Observe)$/;
const header = {
  cluster_id: "14841639068965178418",
  member_id: "10276657743932975437",
  revision: "7",
  raft_term: "2",
};
const foo = "Zm9v";

const requestExamples: Readonly<Record<string, object>> = {
  Range: { key: foo },
  Put: { key: foo, value: "YmFy" },
  DeleteRange: { key: foo },
  Txn: {
    compare: [{ key: foo, target: "CREATE", create_revision: "0" }],
    success: [{ request_put: { key: foo } }],
  },
  Watch: { create_request: { key: foo } },
  LeaseGrant: { TTL: "60" },
};

const scalars: Readonly<Record<string, Json>> = {
  bytes: { type: "string", contentEncoding: "base64", examples: [foo] },
  string: { type: "string", examples: ["alice"] },
  bool: { type: "boolean" },
};
const int64: Json = {
  type: ["string", "integer"],
  description: "64 bits; a string in responses",
  examples: ["1"],
};

export function gatewaySection(rolesOf: (rpc: string) => Roles): Section {
  const exported = Object.entries({ ...wire, ...admin, ...concurrency });
  const names = new Map<unknown, string>(exported.map(([name, value]) => [value, name]));
  const components: Record<string, Json> = {};

  function reference(codec: Codec<object>, fallback: string): Json {
    if (!names.has(codec)) names.set(codec, fallback);
    const name = `etcd.${names.get(codec)}`;
    if (!(name in components)) {
      const properties: Record<string, Json> = {};
      components[name] = { type: "object", properties };
      for (const [key, field] of Object.entries(codec.fields)) {
        const value = valueSchema(field, `${names.get(codec)}.${key}`);
        properties[key] = field.repeated ? { type: "array", items: value } : value;
      }
    }
    return { $ref: `#/components/schemas/${name}` };
  }

  function valueSchema(field: Field<unknown>, name: string): Json {
    if (field.kind === "message") return reference(field.nested!(), name);
    if (field.kind === "enum") return { anyOf: [{ type: "string", enum: field.names }, { type: "integer" }] };
    return scalars[field.kind] ?? (field.kind.endsWith("64") ? int64 : { type: "integer" });
  }

  const operations = [...routes].map(([path, { rpc, request, response }]): [string, Operation] => {
    const name = rpc.slice(rpc.lastIndexOf("/") + 1);
    const fields = Object.entries(request.fields).flatMap(([key, field]) => {
      const examples =
        field.repeated || field.nested ? undefined : (valueSchema(field, key).examples as unknown[]);
      return examples ? [[key, examples[0]]] : [];
    });
    const example = requestExamples[name] ?? Object.fromEntries(fields);
    const result = { ...reference(response, `${name}Response`), examples: [{ header }] };
    const isStream = streaming.test(rpc);
    const operation = {
      summary: `Call ${rpc.slice(1)}`,
      ...(isStream && { description: "The response is a stream with one JSON object per line." }),
      route: "/v3/*",
      roles: rolesOf(rpc),
      body: { ...reference(request, `${name}Request`), examples: [example] },
      responses: { 200: isStream ? object({ result }) : result },
    };
    return [`POST /v3${path}`, operation];
  });
  const message = text("etcdserver: key is not provided");
  return {
    name: "etcd v3",
    description:
      "etcd's JSON gateway, also served under /v3beta and /v3alpha. Responses omit fields with zero values.",
    error: object(
      { error: message, message, code: integer(3, "gRPC status"), details: list({}) },
      "GatewayError",
    ),
    operations: Object.fromEntries(operations),
    components,
  };
}

const open = (schema: Schema): Schema => where(schema, { additionalProperties: true });
const node: Schema = { $ref: "#/components/schemas/V2Node", examples: [{ key: "/foo", value: "bar" }] };
const nodeFields = object({
  key: optional(text("/foo")),
  value: optional(text("bar")),
  dir: optional(flag(false)),
  nodes: optional(list(node)),
  ttl: optional(integer(60)),
  expiration: optional(text("2026-01-01T00:00:00Z")),
  createdIndex: optional(integer(7)),
  modifiedIndex: optional(integer(7)),
});
const event = object({ action: text("set"), node, prevNode: optional(node) }, "V2Event");
const option = (description: string): Schema => optional(flag(true, description));
const conditions = {
  prevValue: optional(text("bar", "Required current value")),
  prevIndex: optional(integer(7, "Required current modifiedIndex")),
};
const write = {
  bodyType: "application/x-www-form-urlencoded",
  body: object({
    value: optional(text("bar")),
    ttl: optional(integer(60, "Seconds")),
    dir: optional(flag(false)),
  }),
};
const read = {
  query: {
    recursive: option("Include subdirectories"),
    sorted: option("Sort by key"),
    quorum: option("Read through the leader"),
    wait: option("Wait for a change"),
    waitIndex: optional(integer(7, "First index to report with `wait`")),
    stream: option("With `wait`, keep sending changes"),
  },
  responses: { 200: event },
};
const peers = { peerURLs: list(text("http://192.0.2.2:2380")) };
const member = object(
  {
    id: text("8e9e05c52164694d"),
    name: text("h2"),
    ...peers,
    clientURLs: list(text("http://192.0.2.2:2379")),
  },
  "V2Member",
);
const names = optional(nullable(list(text("app"))));
const patterns = optional(nullable(list(text("/app/*"))));
const permissions = optional(object({ kv: object({ read: patterns, write: patterns }) }));
const role = object({ role: text("app"), permissions, grant: permissions, revoke: permissions }, "V2Role");
const user = object(
  { user: text("alice"), roles: optional(nullable(list(either(text("app"), role)))) },
  "V2User",
);
const missing = { 404: "Not found" };
const failed = { ...missing, 412: "A condition is not met" };

export const v2Section: Section = {
  name: "etcd v2",
  description:
    "etcd's v2 API. Clusters created by `agent init` do not serve it. `{path}` may contain slashes.",
  error: open(
    object(
      {
        message: text("Key not found"),
        errorCode: optional(integer(100)),
        cause: optional(text("/foo")),
        index: optional(integer(7)),
      },
      "V2Error",
    ),
  ),
  components: { V2Node: nodeFields },
  operations: {
    "GET /v2/keys": { summary: "List the root directory", ...read },
    "GET /v2/keys/*": { summary: "Read or watch a key or directory", ...read, errors: missing },
    "PUT /v2/keys/*": {
      summary: "Set a key or create a directory",
      query: {
        ...conditions,
        prevExist: option("Whether the key must exist"),
        refresh: option("Renew only the TTL"),
      },
      ...write,
      responses: { 200: event, 201: event },
      errors: failed,
    },
    "POST /v2/keys/*": { summary: "Append a key to a directory", ...write, responses: { 201: event } },
    "DELETE /v2/keys/*": {
      summary: "Delete a key or directory",
      query: {
        ...conditions,
        dir: option("Delete an empty directory"),
        recursive: option("Delete its contents too"),
      },
      responses: { 200: event },
      errors: failed,
    },
    "GET /v2/machines": {
      summary: "List the client URLs",
      responses: { 200: text("http://192.0.2.1:2379") },
      responseType: "text/plain",
    },
    "GET /v2/members": { summary: "List the members", responses: { 200: object({ members: list(member) }) } },
    "POST /v2/members": {
      summary: "Add a member",
      body: object(peers),
      responses: { 201: member },
      errors: { 409: "The URL is in use" },
    },
    "GET /v2/members/leader": {
      summary: "Get the leader",
      route: "/v2/members/*",
      responses: { 200: member },
    },
    "PUT /v2/members/:id": {
      summary: "Change a member's peer URLs",
      route: "/v2/members/*",
      body: object(peers),
      responses: { 204: null },
      errors: missing,
    },
    "DELETE /v2/members/:id": {
      summary: "Remove a member",
      route: "/v2/members/*",
      responses: { 204: null },
      errors: missing,
    },
    "GET /v2/stats/self": {
      summary: "Get this member's statistics",
      responses: {
        200: open(
          object({
            name: text("h1"),
            id: text("8e9e05c52164694d"),
            state: choice("StateLeader", "StateFollower"),
          }),
        ),
      },
    },
    "GET /v2/stats/leader": {
      summary: "Get the leader's statistics",
      responses: {
        200: object({
          leader: text("8e9e05c52164694d"),
          followers: dictionary({ type: "object" }),
        }),
      },
      errors: { 403: "This member is not the leader" },
    },
    "GET /v2/stats/store": {
      summary: "Get the operation counters",
      responses: { 200: where(dictionary(integer(0)), { examples: [{ getsSuccess: 12 }] }) },
    },
    "GET /v2/auth/enable": {
      summary: "Check whether authentication is enabled",
      responses: { 200: object({ enabled: flag(false) }) },
    },
    "PUT /v2/auth/enable": {
      summary: "Enable authentication",
      responses: { 200: null },
      errors: { 409: "Already enabled, or there is no root user" },
    },
    "DELETE /v2/auth/enable": {
      summary: "Disable authentication",
      responses: { 200: null },
      errors: { 409: "Already disabled" },
    },
    "GET /v2/auth/users": {
      summary: "List users",
      responses: { 200: object({ users: nullable(list(user)) }) },
    },
    "GET /v2/auth/users/:name": {
      summary: "Get a user",
      route: "/v2/auth/users/*",
      responses: { 200: user },
      errors: missing,
    },
    "PUT /v2/auth/users/:name": {
      summary: "Create or change a user",
      route: "/v2/auth/users/*",
      body: where(
        object({
          user: text("alice"),
          password: optional(text("secret")),
          roles: names,
          grant: names,
          revoke: names,
        }),
        {
          examples: [{ user: "alice", password: "secret" }],
        },
      ),
      responses: { 200: user, 201: user },
    },
    "DELETE /v2/auth/users/:name": {
      summary: "Delete a user",
      route: "/v2/auth/users/*",
      responses: { 200: null },
      errors: missing,
    },
    "GET /v2/auth/roles": {
      summary: "List roles",
      responses: { 200: object({ roles: nullable(list(role)) }) },
    },
    "GET /v2/auth/roles/:name": {
      summary: "Get a role",
      route: "/v2/auth/roles/*",
      responses: { 200: role },
      errors: missing,
    },
    "PUT /v2/auth/roles/:name": {
      summary: "Create or change a role",
      route: "/v2/auth/roles/*",
      body: where(role, {
        title: "V2RoleChange",
        examples: [{ role: "app", permissions: { kv: { read: ["/app/*"] } } }],
      }),
      responses: { 200: role, 201: role },
    },
    "DELETE /v2/auth/roles/:name": {
      summary: "Delete a role",
      route: "/v2/auth/roles/*",
      responses: { 200: null },
      errors: missing,
    },
  },
};
