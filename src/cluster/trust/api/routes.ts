/** A server's routes for tokens, credentials and the CA. */

import type { Logger } from "../../../base/ports.ts";
import { admins } from "../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../host/routes/route.ts";
import { pageOf } from "../../../host/routes/schema/pages.ts";
import { checkedByHandler, empty, object, text } from "../../../host/routes/schema/schema.ts";
import { checkedGrant } from "../core/grant.ts";
import { certificateLifetimeMs } from "../core/identity.ts";
import { fieldOf } from "../core/join.ts";
import { checkedName } from "../core/records.ts";
import { checkedApplicationPrefix } from "../core/roles.ts";
import type { Authority } from "../shell/authority.ts";
import type { ClusterKey } from "../shell/cluster-key.ts";
import type { Credentials } from "../shell/credentials.ts";
import { bodyLimit, callerOf, trustErrors } from "./respond.ts";
import * as schemas from "./schemas.ts";

interface Modules {
  readonly authority: Authority;
  readonly credentials: Credentials;
  readonly clusterKey: ClusterKey;
  /** Resolves to the new recovery key. */
  readonly rotateKey: () => Promise<string>;
  readonly logger: Logger;
}

const route = routesWith<Modules>();
const forAdmins = { roles: admins, bodyLimit };
const missing = { 404: "Not found" };
const tokenTtlMs = schemas.hourMs;

export const credentialRoutes = {
  tag: "Security",
  ...trustErrors,
  routes: [
    route("GET /argosy/v1/tokens", {
      summary: "List join tokens",
      ...forAdmins,
      ...pageOf("tokens", schemas.token, ({ id }) => id),
      handle: async (_request, { authority }) => ({ tokens: await authority.tokens() }),
    }),
    route("POST /argosy/v1/tokens", {
      summary: "Create a join token",
      ...forAdmins,
      body: object({ role: schemas.roleName, ttlMs: schemas.ttl(tokenTtlMs, 365) }),
      response: schemas.newToken,
      errors: { 409: "There are too many tokens" },
      event: () => ({ adminsOnly: true, message: "join token created" }),
      handle: (request, { authority }) =>
        authority.createToken(request.body.role, request.body.ttlMs ?? tokenTtlMs, callerOf(request)),
    }),
    route("DELETE /argosy/v1/tokens/:id", {
      summary: "Revoke a join token",
      ...forAdmins,
      response: empty,
      errors: missing,
      event: ({ params }) => ({ adminsOnly: true, message: `join token ${params.id} revoked` }),
      async handle({ params }, { authority }) {
        await authority.revokeToken(fieldOf({ token: params.id }, "token"));
        return {};
      },
    }),
    route("GET /argosy/v1/credentials", {
      summary: "List credentials",
      ...forAdmins,
      ...pageOf("credentials", schemas.credential, ({ name }) => name),
      handle: async (_request, { credentials }) => ({ credentials: await credentials.list() }),
    }),
    route("POST /argosy/v1/credentials", {
      summary: "Create a user and sign its certificate",
      ...forAdmins,
      body: object({
        role: schemas.credentialRole,
        name: checkedByHandler(text("alice")),
        prefix: checkedByHandler(schemas.prefix),
        ...schemas.grantRequest,
        ...schemas.signing,
      }),
      response: schemas.issuedCredential,
      errors: { 409: "The name is in use" },
      event: (_request, { name, role }) => ({
        adminsOnly: true,
        message: `credentials ${name} with the role ${role} created`,
      }),
      handle({ body }, { credentials }) {
        const { role, name, prefix, publicKey, sshKey, ttlMs = certificateLifetimeMs } = body;
        const keys = role === "application" ? { prefix: checkedApplicationPrefix(prefix) } : {};
        return credentials.create(
          {
            name: checkedName(name),
            role,
            ...keys,
            ...checkedGrant(role, body),
          },
          { publicKey, sshKey, lifetimeMs: ttlMs },
        );
      },
    }),
    route("POST /argosy/v1/credentials/:name/certificate", {
      summary: "Sign a new certificate for a credential",
      ...forAdmins,
      body: object(schemas.signing),
      response: schemas.issuedCredential,
      errors: missing,
      event: ({ params }) => ({ adminsOnly: true, message: `credentials ${params.name} renewed` }),
      handle: ({ params, body: { publicKey, sshKey, ttlMs = certificateLifetimeMs } }, { credentials }) =>
        credentials.renew(checkedName(params.name), { publicKey, sshKey, lifetimeMs: ttlMs }),
    }),
    route("DELETE /argosy/v1/credentials/:name", {
      summary: "Revoke a credential",
      ...forAdmins,
      response: empty,
      errors: missing,
      event: ({ params }) => ({ adminsOnly: true, message: `credentials ${params.name} revoked` }),
      async handle({ params }, { credentials }) {
        await credentials.revoke(checkedName(params.name));
        return {};
      },
    }),
    route("GET /argosy/v1/ca", {
      summary: "Get the cluster's CA",
      ...forAdmins,
      response: schemas.authority,
      handle: (_request, { authority }) => authority.view(),
    }),
    route("POST /argosy/v1/ca/rotate", {
      summary: "Start using a new CA",
      ...forAdmins,
      response: schemas.authority,
      errors: { 409: "The previous CA is not retired yet" },
      event: () => ({ adminsOnly: true, message: "CA rotated" }),
      handle: (_request, { authority }) => authority.rotate().then(() => authority.view()),
    }),
    route("POST /argosy/v1/ca/retire", {
      summary: "Stop trusting the previous CA",
      ...forAdmins,
      response: schemas.authority,
      errors: { 409: "There is no previous CA, or it is still in use" },
      event: () => ({ adminsOnly: true, message: "previous CA retired" }),
      handle: (_request, { authority }) => authority.retire().then(() => authority.view()),
    }),
    // POST, so that it is in the audit log.
    route("POST /argosy/v1/recovery-key", {
      summary: "Get the key that is needed to restore a backup",
      ...forAdmins,
      response: schemas.recoveryKey,
      event: () => ({ adminsOnly: true, message: "recovery key read" }),
      handle: async (_request, { clusterKey }) => ({ key: await clusterKey.handOut() }),
    }),
    route("POST /argosy/v1/recovery-key/rotate", {
      summary: "Replace the recovery key",
      description:
        "The leader then encrypts all secrets with the new key and compacts the history. `rotatingRecoveryKey` of `GET /argosy/v1/ca` is true until it has finished.",
      ...forAdmins,
      response: schemas.recoveryKey,
      errors: { 409: "A server has not checked in yet, or the last rotation is not finished" },
      event: () => ({ adminsOnly: true, message: "recovery key replaced" }),
      handle: async (_request, { rotateKey }) => ({ key: await rotateKey() }),
    }),
  ],
} satisfies RouteGroup<Modules>;
