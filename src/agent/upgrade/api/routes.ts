/** The routes of `agent upgrade`, and those between the hosts during an upgrade. */
import type { FastifyReply } from "fastify";
import { serviceErrors } from "../../../apps/rollout/controller/api/errors.ts";
import { ServiceError } from "../../../cluster/records/core/service-error.ts";
import { callerOf } from "../../../cluster/trust/api/respond.ts";
import { replyWithError } from "../../../host/routes/argosy-errors.ts";
import { admins, hosts, unlessFromHost } from "../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../host/routes/route.ts";
import { empty, nullable, object, undescribed } from "../../../host/routes/schema/schema.ts";
import { httpStatusOf, UpgradeError } from "../core/errors.ts";
import { actions, type Mandate, mandateOf } from "../core/records.ts";
import type { HostUpgrade } from "../host/host-upgrade.ts";
import type { UpgradeOperations } from "../shell/operations.ts";
import * as schemas from "./schemas.ts";

/** Each throws UpgradeError on a host that lacks that part. */
interface Modules {
  operations(): Promise<UpgradeOperations>;
  host(): Promise<HostUpgrade>;
}

const route = routesWith<Modules>();
const group = {
  tag: "Upgrades",
  onError(reply: FastifyReply, error: unknown): FastifyReply {
    if (error instanceof ServiceError) return serviceErrors.onError(reply, error);
    if (!(error instanceof UpgradeError)) return replyWithError(reply, error);
    return reply.code(httpStatusOf[error.code]).send({ error: { code: error.code, message: error.message } });
  },
} as const;
const forAdmins = {
  roles: admins,
  errors: { 409: "The cluster was not created by `agent init`, or its state does not allow this" },
};
const bodyLimit = 128 * 1024;
const change = { ...forAdmins, bodyLimit, body: schemas.changeRequest, response: schemas.upgrade };
const toServer = { internal: true, roles: hosts } as const;
const fromServer = { internal: true, roles: admins, onWorker: "server", audit: unlessFromHost } as const;

export const upgradeRoutes = {
  ...group,
  routes: [
    route("GET /argosy/v1/upgrade", {
      summary: "Get the latest upgrade",
      ...forAdmins,
      response: object({ upgrade: nullable(schemas.upgrade) }),
      handle: async (_request, { operations }) => ({ upgrade: await (await operations()).status() }),
    }),
    route("POST /argosy/v1/upgrade", {
      summary: "Start an upgrade of all hosts",
      ...forAdmins,
      bodyLimit,
      body: schemas.startRequest,
      response: schemas.upgrade,
      hasDryRun: true,
      event: () => "upgrade started",
      async handle(request, { operations }) {
        const { skip = [], timeoutMs = schemas.timeoutDefaultMs, dryRun = false } = request.body;
        const executables = request.body.executables.map(({ architecture, sha256, bytes }) => {
          return { architecture, sha256, bytes };
        });
        return (await operations()).start(
          { executables, skip, timeoutMs, startedBy: callerOf(request) },
          dryRun,
        );
      },
    }),
    route("POST /argosy/v1/upgrade/continue", {
      summary: "Continue a stopped upgrade",
      ...change,
      event: () => "upgrade continued",
      handle: async ({ body: { skip = [], timeoutMs } }, { operations }) =>
        (await operations()).change("continue", { skip, timeoutMs }),
    }),
    route("POST /argosy/v1/upgrade/cancel", {
      summary: "Return the hosts of an unfinished upgrade to their original executables",
      ...change,
      event: () => "upgrade cancelled",
      handle: async ({ body: { skip = [], timeoutMs } }, { operations }) =>
        (await operations()).change("cancel", { skip, timeoutMs }),
    }),
    route("GET /argosy/v1/self/upgrade", {
      summary: "Get what the upgrade lets the hosts do",
      ...toServer,
      response: undescribed<{ readonly mandate: Mandate | null }>(),
      async handle(_request, { operations }) {
        const upgrade = await (await operations()).status();
        return { mandate: upgrade && mandateOf(upgrade) };
      },
    }),
    route("GET /argosy/v1/upgrade/files/:sha256", {
      summary: "Download an executable of the unfinished upgrade",
      ...toServer,
      response: undescribed<unknown>(),
      async handle({ params }, { operations }, reply) {
        const file = await (await operations()).open(params.sha256);
        return reply.type("application/octet-stream").send(file);
      },
    }),
    route("GET /argosy/v1/host-upgrade", {
      summary: "Get this host's executable and health",
      ...fromServer,
      response: undescribed<object>(),
      handle: async (_request, { host }) => (await host()).report(),
    }),
    route("POST /argosy/v1/host-upgrade/:action", {
      summary: "Prompt this host to take a step that the upgrade permits",
      ...fromServer,
      response: empty,
      async handle({ params }, { host }) {
        const action = actions.find((each) => each === params.action);
        if (!action)
          throw new UpgradeError("upgrade.invalid", `the action must be one of ${actions.join(", ")}`);
        await (await host()).perform(action);
        return {};
      },
    }),
  ],
} satisfies RouteGroup<Modules>;

export const upgradeUploadRoutes = {
  ...group,
  hasStreamBodies: true,
  routes: [
    route("PUT /argosy/v1/upgrade/files/:sha256", {
      summary: "Upload an executable to this server",
      ...forAdmins,
      bodyType: "application/octet-stream",
      response: empty,
      event: null,
      async handle({ params, headers, body, socket }, { operations }) {
        const bytes = Number(headers["content-length"] ?? 0);
        if (!body) throw new UpgradeError("upgrade.invalid", "the request has no body");
        const chunks = body as AsyncIterable<Buffer>;
        await (await operations()).receive(params.sha256, bytes, chunks, () => socket.destroy());
        return {};
      },
    }),
  ],
} satisfies RouteGroup<Modules>;
