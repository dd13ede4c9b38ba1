/** The routes of secrets. Only the delivery to hosts returns a value. */
import type { FastifyRequest } from "fastify";
import { utf8 } from "../../../base/bytes.ts";
import { AgentError, unlessAgentError } from "../../../base/errors.ts";
import { conflict, ServiceError } from "../../../cluster/records/core/service-error.ts";
import { grantOf } from "../../../host/connections/connection-user.ts";
import {
  type ChangeNote,
  deployers,
  type Grant,
  hosts,
  projectViewers,
} from "../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../host/routes/route.ts";
import { pageOf } from "../../../host/routes/schema/pages.ts";
import {
  checkedByHandler,
  choice,
  empty,
  object,
  optional,
  type PropertiesOf,
  text,
  time,
  undescribed,
  view,
  where,
} from "../../../host/routes/schema/schema.ts";
import type { KvClient } from "../../../store/state/kv.ts";
import type { StoredRecord } from "../../../units/core/registry.ts";
import { serviceErrors, withoutBody } from "../../rollout/controller/api/errors.ts";
import { changes, version } from "../../rollout/controller/api/schemas.ts";
import { storeKey } from "../../rollout/controller/core/records.ts";
import { assertDeletesData, hasProject, projectOfSecret } from "../../spec/model/grant.ts";
import { ingressAddressKey, ingressFlagOfSecret, ingressSettingsKey } from "../../spec/model/ingress.ts";
import { parseUsers } from "../../spec/model/users.ts";
import {
  checkedSecretName,
  type SecretUpdate,
  type SecretView,
  secretLimits,
  secretTooLarge,
} from "./core/model.ts";
import { type DeliveryModules, deliverSecret } from "./shell/delivery.ts";
import type { SecretUsers } from "./shell/ports.ts";

export interface SecretRoutesModules extends DeliveryModules {
  readonly users: SecretUsers;
  /** Rejects unless the deployer may write the secret. */
  readonly checkGrant: (name: string, grant: Grant) => Promise<unknown>;
  /** The machine ID of the host whose certificate made the request; null for other clients. */
  readonly machineOf: (request: FastifyRequest) => Promise<string | null>;
}

const route = routesWith<SecretRoutesModules>();
const bodyLimit = 2 * secretLimits.valueBytes;

const fields: PropertiesOf<SecretView> = {
  name: text("db-password"),
  version,
  createdAt: time,
  updatedAt: time,
  byDeployer: optional(choice(true)),
};
const secret = view<SecretView>("Secret", fields);
const value = where(text("czNjcmV0", `At most ${secretLimits.valueBytes} bytes`), {
  contentEncoding: "base64",
  "x-error": 'the request field "value" must be a string in base64',
});

export const secretRoutes = {
  tag: "Services",
  ...serviceErrors,
  onError(reply, error) {
    const isTooLarge = (error as { statusCode?: number }).statusCode === 413;
    return serviceErrors.onError(reply, isTooLarge ? secretTooLarge() : withoutBody(error, "a JSON object"));
  },
  routes: [
    route("GET /argosy/v1/secrets", {
      summary: "List secrets, without their values",
      roles: projectViewers,
      dashboard: {},
      ...pageOf("secrets", secret, ({ name }) => name),
      handle: async (request, { secrets }) => ({
        secrets: (await secrets.list()).filter(({ name }) =>
          hasProject(grantOf(request), projectOfSecret(name)),
        ),
      }),
    }),
    route("POST /argosy/v1/secrets", {
      summary: "Create a secret",
      roles: deployers,
      bodyLimit,
      body: object({ name: checkedByHandler(fields.name), value }),
      response: secret,
      errors: { 409: "The secret exists" },
      event: ({ body }) => secretNote(body.name, "created"),
      handle: async (request, modules) =>
        modules.secrets.create(
          await writable(request.body.name, request, modules),
          decoded(request.body.value),
          grantOf(request),
        ),
    }),
    route("PUT /argosy/v1/secrets/:name", {
      summary: "Replace a secret's value and roll out the services that use it",
      roles: deployers,
      bodyLimit,
      body: object({ value }),
      response: view<SecretUpdate>("SecretUpdate", { ...fields, changes }),
      errors: { 404: "Not found", 409: "The current state does not allow the change" },
      event: ({ params }) => secretNote(params.name, "updated"),
      changesOnConflict: true,
      handle: async (request, modules) =>
        updateSecret(
          await writable(request.params.name, request, modules),
          decoded(request.body.value),
          grantOf(request),
          modules,
        ),
    }),
    route("DELETE /argosy/v1/secrets/:name", {
      summary: "Delete a secret",
      roles: deployers,
      response: empty,
      errors: { 404: "Not found", 409: "A service or the ingress uses the secret" },
      event: ({ params }) => secretNote(params.name, "removed"),
      async handle(request, modules) {
        const { kv, secrets, users } = modules;
        const name = await writable(request.params.name, request, modules);
        assertDeletesData(grantOf(request));
        const services = (await users.usersOf(name)).map(({ service }) => service);
        if (services.length > 0) {
          const problem = `the secret ${name} is used by ${services.join(", ")}`;
          throw conflict(`${problem}; remove it from these services first`);
        }
        await assertNotForIngress(name, kv);
        await secrets.remove(name);
        return {};
      },
    }),
    route("GET /argosy/v1/self/secrets/:unit/:name/:version", {
      summary: "Get a secret for a replica on the calling host",
      internal: true,
      roles: hosts,
      response: undescribed<{ value: string }>(),
      async handle(request, modules) {
        const wanted = { ...request.params, version: Number(request.params.version) };
        const value = await deliverSecret(wanted, await modules.machineOf(request), modules);
        return { value: Buffer.from(value).toString("base64") };
      },
    }),
  ],
} satisfies RouteGroup<SecretRoutesModules>;

function secretNote(name: string, action: string): ChangeNote {
  return { project: projectOfSecret(name), message: `secret ${name} ${action}` };
}

async function writable(
  given: unknown,
  request: FastifyRequest,
  { checkGrant }: SecretRoutesModules,
): Promise<string> {
  const [name, grant] = [checkedSecretName(given), grantOf(request)];
  if (grant) await checkGrant(name, grant);
  return name;
}

/** Its absence would show only at the next renewal of a certificate, or the next move of the address. */
async function assertNotForIngress(name: string, kv: KvClient): Promise<void> {
  const records = new Map<string, StoredRecord>();
  for (const key of [ingressSettingsKey, ingressAddressKey])
    for (const each of (await kv.range({ key: utf8.encode(storeKey(key)) })).kvs)
      records.set(key, { value: utf8.decode(each.value), revision: each.mod_revision });
  const flag = ingressFlagOfSecret(name, records);
  if (flag)
    throw conflict(`the secret ${name} is used by the ingress; change ${flag} with agent ingress set first`);
}

/** The route would respond with 503. Without a leader, the rollout that follows reports the failure. */
async function assertUsableByRoutes(name: string, value: Uint8Array, users: SecretUsers): Promise<void> {
  const parsed = parseUsers(Buffer.from(value).toString());
  if (!("problem" in parsed)) return;
  const uses = await unlessAgentError(users.usersOf(name));
  const use = uses?.find(({ hasUsers }) => hasUsers);
  if (use)
    throw new ServiceError(
      "services.invalid",
      `the secret ${name} is unchanged, because a route of ${use.service} could not use the new value: ${parsed.problem}`,
    );
}

async function updateSecret(
  name: string,
  value: Uint8Array,
  grant: Grant | undefined,
  { secrets, users }: SecretRoutesModules,
): Promise<SecretUpdate> {
  await assertUsableByRoutes(name, value, users);
  const view = await secrets.update(name, value, grant);
  try {
    await secrets.prune(
      view,
      (await users.usersOf(name)).flatMap(({ versions }) => versions),
    );
    return { ...view, changes: await users.roll(name) };
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    throw new ServiceError(
      error instanceof ServiceError ? error.detail.code : "services.unavailable",
      `the new value of ${name} was stored, but not every service uses it yet (${error.message}); ${error.code === "services.conflict" ? "if a service does not get it by itself, run agent service restart NAME" : "to apply it, run agent service restart NAME"}`,
    );
  }
}

function decoded(value: string): Uint8Array {
  const bytes = Buffer.from(value, "base64");
  if (bytes.toString("base64") === value) return bytes;
  throw new ServiceError("services.invalid", 'the request field "value" must be a string in base64');
}
