/** A server's routes for hosts, tokens, credentials and the CA. core/policy.ts says who may use them. */
import type { FastifyInstance, FastifyPluginAsync, FastifyRequest } from "fastify";
import type { Logger } from "../../base/ports.ts";
import { TrustError } from "../core/errors.ts";
import { certificateLifetimeMs, hostNameOf } from "../core/identity.ts";
import { fieldOf } from "../core/join.ts";
import type { HostView } from "../core/messages.ts";
import { checkedName } from "../core/records.ts";
import { checkedApplicationPrefix } from "../core/roles.ts";
import type { Authority } from "../shell/authority.ts";
import type { Credentials } from "../shell/credentials.ts";
import type { Hosts } from "../shell/hosts.ts";
import type { Roster } from "../shell/roster.ts";
import { callerOf } from "./guard.ts";
import { apiPrefix, bodyLimit, handleErrors } from "./respond.ts";

export interface TrustRoutesModules {
  readonly authority: Authority;
  readonly credentials: Credentials;
  readonly hosts: Hosts;
  readonly roster: Roster;
  /** As the leader sees them. */
  readonly listHosts: () => Promise<HostView[]>;
  readonly removeHost: (name: string) => Promise<void>;
  readonly logger: Logger;
}

const dayMs = 86_400_000;
const tokenTtl = { fallback: 3_600_000, max: 365 * dayMs };
const credentialTtl = { fallback: certificateLifetimeMs, max: 3650 * dayMs };

export function trustRoutes(modules: TrustRoutesModules): FastifyPluginAsync {
  return async (root) => {
    await root.register(
      async (api) => {
        handleErrors(api, modules.logger);
        api.addHook("onRoute", (route) => void Object.assign(route, { bodyLimit }));
        hostRoutes(api, modules);
        authorityRoutes(api, modules);
        credentialRoutes(api, modules);
      },
      { prefix: apiPrefix },
    );
  };
}

function hostRoutes(
  api: FastifyInstance,
  { hosts, roster, listHosts, removeHost }: TrustRoutesModules,
): void {
  // `local` keeps two servers that each take the other for the leader from asking in a circle.
  api.get<{ Querystring: { local?: string } }>("/hosts", async ({ query }) => ({
    hosts: await (query.local === undefined ? listHosts() : roster.list()),
  }));
  api.delete("/hosts/:name", async (request) => {
    await removeHost(nameOf(request));
    return {};
  });
  api.get("/self", async (request) => {
    const { name, role, joining } = await hosts.find(ownName(request), "linearizable");
    return { name, role, joined: !joining };
  });
  api.delete("/self", async (request) => {
    const host = await hosts.find(ownName(request), "linearizable");
    await hosts.remove(host, { mayRetry: true });
    return {};
  });
  api.post("/self/member", (request) => hosts.enroll(ownName(request)));
  api.post("/self/certificate", (request) =>
    hosts.renew(ownName(request), fieldOf(request.body, "publicKey"), "linearizable"),
  );
  api.post("/self/check-in", (request) =>
    roster.checkIn(ownName(request), {
      version: fieldOf(request.body, "version"),
      issuer: fieldOf(request.body, "issuer"),
    }),
  );
}

function authorityRoutes(api: FastifyInstance, { authority }: TrustRoutesModules): void {
  api.get("/tokens", async () => ({ tokens: await authority.tokens() }));
  api.post("/tokens", (request) =>
    authority.createToken(
      choiceOf(request, "role", ["server", "worker"]),
      ttlOf(request, tokenTtl),
      callerOf(request),
    ),
  );
  api.delete<{ Params: { id: string } }>("/tokens/:id", async ({ params }) => {
    await authority.revokeToken(fieldOf({ token: params.id }, "token"));
    return {};
  });
  api.get("/ca", () => authority.view());
  api.post("/ca/rotate", () => authority.rotate().then(() => authority.view()));
  api.post("/ca/retire", () => authority.retire().then(() => authority.view()));
  // POST, so that it is in the audit log.
  api.post("/recovery-key", async () => ({ key: authority.clusterKey }));
}

function credentialRoutes(api: FastifyInstance, { credentials }: TrustRoutesModules): void {
  const signingOf = (request: FastifyRequest): { publicKey: string; lifetimeMs: number } => ({
    publicKey: fieldOf(request.body, "publicKey"),
    lifetimeMs: ttlOf(request, credentialTtl),
  });
  api.get("/credentials", async () => ({ credentials: await credentials.list() }));
  api.post("/credentials", (request) => {
    const role = choiceOf(request, "role", ["admin", "operator", "viewer", "application", "existing"]);
    const { name, prefix } = bodyOf(request);
    const keys = role === "application" ? { prefix: checkedApplicationPrefix(prefix) } : {};
    return credentials.create({ name: checkedName(name), role, ...keys }, signingOf(request));
  });
  api.post("/credentials/:name/certificate", (request) =>
    credentials.renew(nameOf(request), signingOf(request)),
  );
  api.delete("/credentials/:name", async (request) => {
    await credentials.revoke(nameOf(request));
    return {};
  });
}

function bodyOf({ body }: FastifyRequest): Record<string, unknown> {
  return typeof body === "object" && body !== null ? (body as Record<string, unknown>) : {};
}

function nameOf({ params }: FastifyRequest): string {
  return checkedName((params as { name: string }).name);
}

function ownName(request: FastifyRequest): string {
  const name = hostNameOf(callerOf(request));
  if (name !== null) return name;
  throw new TrustError("trust.invalid", "this route needs the certificate of a host");
}

function choiceOf<const Choice extends string>(
  request: FastifyRequest,
  field: string,
  choices: readonly Choice[],
): Choice {
  const choice = choices.find((each) => each === bodyOf(request)[field]);
  if (choice !== undefined) return choice;
  throw new TrustError("trust.invalid", `the request field "${field}" must be one of ${choices.join(", ")}`);
}

function ttlOf(request: FastifyRequest, { fallback, max }: { fallback: number; max: number }): number {
  const { ttlMs = fallback } = bodyOf(request);
  if (typeof ttlMs === "number" && ttlMs >= 1000 && ttlMs <= max) return ttlMs;
  throw new TrustError("trust.invalid", `the TTL must be between 1s and ${max / 3_600_000}h`);
}
