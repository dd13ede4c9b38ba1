/** The routes of services and their events. */

import type { FastifyRequest } from "fastify";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { grantOf } from "../../../../host/connections/connection-user.ts";
import {
  deployers,
  operators,
  projectViewers,
  readsUnits,
  viewers,
} from "../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../host/routes/route.ts";
import { pageOf } from "../../../../host/routes/schema/pages.ts";
import {
  checkedByHandler,
  choice,
  dictionary,
  flag,
  integer,
  list,
  nullable,
  object,
  optional,
  text,
  where,
} from "../../../../host/routes/schema/schema.ts";
import { serviceErrors } from "../../../rollout/controller/api/errors.ts";
import { withForwarding } from "../../../rollout/controller/api/forwarding.ts";
import * as schemas from "../../../rollout/controller/api/schemas.ts";
import type { ServiceStatus } from "../../../rollout/controller/core/views/views.ts";
import { cursor, waitOf, waitQuery, wholeNumber } from "../../../rollout/operations/api/schemas.ts";
import { type Application, applicationSchema, fileLimits } from "../../../spec/model/application.ts";
import { specWithHiddenValues } from "../../../spec/model/hidden-values.ts";
import { serviceLimits } from "../../../spec/model/spec.ts";
import type { EventFeed } from "../shell/event-feed.ts";
import type { LeaderAccess } from "../shell/leader-access.ts";
import type { Operations } from "../shell/operations.ts";
import { serviceCommands } from "./commands.ts";
import { serviceNotes } from "./notes.ts";

interface Modules {
  readonly leader: LeaderAccess;
  readonly events: EventFeed;
  readonly isAdmin: (request: FastifyRequest) => boolean;
}

const route = routesWith<Modules, Operations>();
const { closed, force, name, version } = schemas;

const bodyLimit = 2 * fileLimits.deployBytes;
const missing = { 404: "Not found" };
const conflict = { ...missing, 409: "The current state does not allow the change" };
const reading = { roles: projectViewers, permission: readsUnits };
const changing = { roles: deployers, response: schemas.changed, errors: conflict };

/** The page always names the version that the user saw. */
function namesOneVersion(body: unknown): boolean {
  const [[key, value] = [], ...others] = Object.entries(body ?? {}).filter(
    ([name]) => name !== "keepSecrets" && name !== "dryRun",
  );
  return others.length === 0 && (key === "version" || key === "abort") && Number.isInteger(value);
}

/** On an evicted host, a replica keeps working beside its spare. Without `spares`, the two are listed as one. */
function withoutSurplusSpares(status: ServiceStatus): ServiceStatus {
  const working = status.replicas.filter(({ health }) => health === "healthy" || health === "stable");
  return {
    ...status,
    replicas: status.replicas.filter(({ spareFor }) => !working.some(({ unit }) => unit === spareFor)),
  };
}

export const serviceRoutes = {
  tag: "Services",
  ...serviceErrors,
  routes: withForwarding("services", { bodyLimit, commands: serviceCommands }, [
    route("POST /argosy/v1/deploys", {
      summary: "Create or update services",
      description: "Returns when the rollout has started. Absent fields take their defaults.",
      ...changing,
      bodyLimit,
      body: closed(
        {
          services: checkedByHandler(
            where(list(schemas.specInput), { minItems: 1, maxItems: serviceLimits.servicesPerDeploy }),
          ),
          dryRun: where(optional(flag(false, "Only report what would change")), {
            "x-error": '"dryRun" must be true or false',
          }),
          force,
          pull: where(optional(dictionary(choice("always", "never"))), {
            description:
              "By service. `always` rolls out a tag that has moved, and `never` contacts no registry.",
            "x-error": '"pull" must map the names of services to "always" or "never"',
          }),
          digests: where(optional(dictionary(text(`sha256:${"0".repeat(64)}`))), {
            description: "By image. The deploy fails if the name has another digest by now.",
          }),
          application: checkedByHandler(optional<Application>(applicationSchema)),
        },
        { services: [{ name: "web", replicas: 3, container: { image: "docker.io/library/nginx:1.27" } }] },
      ),
      errors: { 409: conflict[409] },
      hasDryRun: true,
      event: (_request, response) =>
        serviceNotes(response, ({ action, version }) =>
          action === "scale" ? "scaled in a deploy" : `deploy of version ${version} started`,
        ),
      // It may have to wait for a registry, and then ask the hosts. It is not idempotent: after a rollback, it would run its jobs again.
      timeoutMs: 40_000,
      onLeader({ body, user }, operations) {
        const { services, dryRun = false, pull = {}, application, force, digests } = body;
        return operations.deploy(services, dryRun, pull, application, user, force, digests);
      },
    }),
    route("GET /argosy/v1/services", {
      summary: "List services",
      ...reading,
      dashboard: {},
      ...pageOf("services", schemas.serviceSummary, ({ name }) => name),
      onLeader: (_request, services) => services.list(),
    }),
    route("GET /argosy/v1/services/:name", {
      summary: "Get a service and its replicas",
      ...reading,
      dashboard: { fields: ["spares"] },
      query: { spares: optional(flag(false, "Also list the spares of replicas that still work")) },
      response: schemas.status,
      errors: missing,
      async onLeader({ params, query }, services) {
        const status = await services.status(params.name);
        return query.spares === "true" ? status : withoutSurplusSpares(status);
      },
    }),
    route("GET /argosy/v1/rollouts", {
      summary: "Get the status of several services, or wait for one of them to change",
      ...reading,
      query: {
        services: optional(text("web.shop,db.shop", `Up to ${serviceLimits.servicesPerDeploy} full names`)),
        ...waitQuery,
      },
      response: object({ services: list(schemas.status, "Those that exist"), cursor }),
      errors: { 400: "A parameter is malformed", 429: "Too many clients are waiting" },
      isLongPoll: true,
      onLeader: ({ query }, services) => services.watch(query.services?.split(",") ?? [], waitOf(query)),
    }),
    route("DELETE /argosy/v1/services/:name", {
      summary: "Remove a service",
      roles: deployers,
      response: object({ name }),
      errors: missing,
      event: (_request, { name }) => ({ service: name, message: "removed" }),
      onLeader: ({ params }, services) => services.remove(params.name),
    }),
    route("GET /argosy/v1/services/:name/history", {
      summary: "List a service's versions, newest first",
      ...reading,
      dashboard: {},
      ...pageOf("versions", schemas.versionView, ({ version }) => String(9e15 - version)),
      errors: missing,
      async onLeader({ params, hidesValues }, services) {
        const history = await services.history(params.name);
        if (!hidesValues) return history;
        return {
          ...history,
          versions: history.versions.map((each) => ({ ...each, spec: specWithHiddenValues(each.spec) })),
        };
      },
    }),
    route("GET /argosy/v1/services/:name/explain", {
      summary: "Explain the placement of a service's replicas",
      ...reading,
      dashboard: {},
      response: schemas.explanation,
      errors: missing,
      onLeader: ({ params }, services) => services.explain(params.name),
    }),
    route("POST /argosy/v1/services/:name/scale", {
      summary: "Set the number of replicas",
      ...changing,
      dashboard: { fields: ["replicas", "dryRun"] },
      hasDryRun: true,
      body: closed(
        {
          replicas: where(integer(3), {
            minimum: 0,
            maximum: serviceLimits.replicas,
            "x-error": `the number of replicas must be a whole number from 0 to ${serviceLimits.replicas}`,
          }),
          leaveData: optional(flag(false, "Go on although the volumes of the removed replicas have data")),
          dryRun: schemas.dryRun,
        },
        { replicas: 3 },
      ),
      event: ({ body }, response) => serviceNotes(response, () => `scaled to ${body.replicas}`),
      effect: "idempotent",
      onLeader: ({ params, body }, services) =>
        body.dryRun
          ? services.planScale(params.name, body.replicas, body.leaveData)
          : services.scale(params.name, body.replicas, body.leaveData),
    }),
    route("POST /argosy/v1/services/:name/restart", {
      summary: "Replace all replicas in a rollout",
      ...changing,
      dashboard: {},
      query: { force },
      event: (_request, response) => serviceNotes(response, () => "restarted"),
      onLeader: ({ params, query, user }, services) =>
        services.restart(params.name, user, query.force === "true"),
    }),
    route("POST /argosy/v1/services/:name/runs", {
      summary: "Run a job now",
      description: "Returns when the run has been created. The schedule stays as it is.",
      roles: deployers,
      dashboard: {},
      response: object({ name, unit: schemas.unit }),
      errors: conflict,
      event: (_request, { name, unit }) => ({ service: name, message: `${unit} started` }),
      onLeader: ({ params }, services) => services.runJob(params.name),
    }),
    route("GET /argosy/v1/services/:name/rollback", {
      summary: "List the secrets that have changed since the version to which a rollback returns",
      ...reading,
      dashboard: { fields: ["version"] },
      query: { version: optional(version) },
      response: schemas.rollbackPreview,
      errors: conflict,
      onLeader: ({ params, query }, services) =>
        services.previewRollback(params.name, query.version === undefined ? null : Number(query.version)),
    }),
    route("POST /argosy/v1/services/:name/rollback", {
      summary: "Return to an earlier version",
      description:
        "Without `version`, cancels the current rollout or returns to the previous version. " +
        "With `abort`, only cancels the rollout of that version, and fails if it has ended.",
      ...changing,
      dashboard: { accepts: namesOneVersion },
      hasDryRun: true,
      body: closed(
        {
          version: checkedByHandler(optional(nullable(version))),
          abort: optional(version),
          force,
          keepSecrets: schemas.keepSecrets,
          startEmpty: schemas.startEmpty,
          dryRun: schemas.dryRun,
        },
        { version: 1 },
      ),
      event: (_request, response) =>
        serviceNotes(response, ({ version }) => `rollback to version ${version} started`),
      onLeader({ params: { name }, body }, services) {
        const { version, abort, force = false, keepSecrets = true, startEmpty = false } = body;
        if (body.dryRun) {
          if (abort !== undefined || typeof version !== "number")
            throw new ServiceError("services.invalid", '"dryRun" needs "version", and excludes "abort"');
          const choices = { force, keepsSecrets: keepSecrets, leavesData: startEmpty };
          return services.planRollback(name, version, choices);
        }
        if (abort !== undefined) return services.abort(name, abort);
        if (keepSecrets) return services.rollbackWithSecrets(name, version, force, startEmpty);
        return services.rollback(name, version, force, startEmpty);
      },
    }),
    route("POST /argosy/v1/rebalance", {
      summary: "Spread replicas evenly over the hosts",
      roles: operators,
      body: closed(
        {
          services: where(optional(list(name, "Default: all services")), {
            "x-error": '"services" must be a list of names',
          }),
        },
        { services: ["web"] },
      ),
      response: schemas.rebalanced,
      errors: missing,
      event: (_request, { moving }) =>
        moving.map(({ service, unit }) => ({ service, message: `${unit} rebalanced` })),
      onLeader: ({ body }, services) => services.rebalance(body.services ?? []),
    }),
    route("GET /argosy/v1/machines/:id/replicas", {
      summary: "List the replicas on a machine",
      ...reading,
      roles: viewers,
      dashboard: {},
      ...pageOf("replicas", schemas.machineReplica, ({ unit }) => unit),
      onLeader: ({ params }, services) => services.replicasOn(params.id),
    }),
    route("POST /argosy/v1/machines/:id/stop-members", {
      summary: "Stop the members of services with a primary on a drained machine, although others are down",
      roles: operators,
      response: object({ units: list(schemas.unit) }),
      errors: { 409: "The machine is not drained" },
      event: ({ params }) => `members of databases on the machine ${params.id} stopped`,
      onLeader: ({ params }, services) => services.stopMembersOn(params.id),
    }),
    route("GET /argosy/v1/events", {
      summary: "List or wait for events, oldest first",
      description: "Without `since` or `after`, the response has the routine events and the last 500 others.",
      ...reading,
      dashboard: { fields: ["after", "service", "project", "since", "until"] },
      query: {
        after: wholeNumber("after", "The `cursor` of the previous response"),
        wait: wholeNumber("wait", "Milliseconds to wait for an event; values above 30000 count as 30000"),
        service: optional(name),
        project: optional(text("shop")),
        since: wholeNumber("since", "Milliseconds since 1970"),
        until: wholeNumber("until", "Milliseconds since 1970"),
      },
      response: schemas.eventPage,
      errors: { 400: "A parameter is malformed", 429: "Too many clients are waiting" },
      async handle(request, { events, isAdmin }) {
        const { after = 0, wait = 0, service, project } = request.query;
        const [since, until] = [request.query.since, request.query.until].map((time) =>
          time === undefined ? undefined : Number(time),
        );
        const subject = { service: service || undefined, project, isAdmin: isAdmin(request) };
        const query = { after: Number(after), waitMs: Number(wait), since, until, ...subject };
        return { ...(await events.page(query, grantOf(request))), hasTimeline: true };
      },
    }),
  ]),
} satisfies RouteGroup<Modules>;
