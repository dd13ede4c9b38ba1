/** The routes of whole projects. */

import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { deployers, operators, projectViewers, readsUnits } from "../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../host/routes/route.ts";
import { pageOf } from "../../../../host/routes/schema/pages.ts";
import {
  checkedByHandler,
  choice,
  flag,
  integer,
  list,
  nullable,
  object,
  optional,
  type PropertiesOf,
  text,
  time,
  view,
} from "../../../../host/routes/schema/schema.ts";
import { serviceErrors } from "../../../rollout/controller/api/errors.ts";
import { withForwarding } from "../../../rollout/controller/api/forwarding.ts";
import {
  changed,
  closed,
  dryRun,
  force,
  keepSecrets,
  name,
  rollbackPreview,
  serviceSummary,
  startEmpty,
} from "../../../rollout/controller/api/schemas.ts";
import type { LeaderCommands } from "../../../rollout/controller/shell/leader-commands.ts";
import { operationId } from "../../../rollout/operations/api/schemas.ts";
import { liveRelease, releaseList } from "../../../rollout/releases/api/schemas.ts";
import { type ReleaseOrigin, releaseOriginSchema } from "../../../spec/model/application.ts";
import { standbyStates } from "../../../spec/model/volumes.ts";
import type { DeployView, HostLoss, ProjectStatus, ProjectSummary } from "../core/status.ts";
import type { ProjectCommands } from "../shell/commands.ts";

interface Modules {
  readonly leader: LeaderCommands<ProjectCommands>;
}

const route = routesWith<Modules, ProjectCommands>();
const reading = { roles: projectViewers, permission: readsUnits };
const changing = {
  roles: deployers,
  response: changed,
  errors: { 404: "Not found", 409: "The current state does not allow the change" },
};
const path = text("/srv/shop/compose.yaml", "On the client");

const summary: PropertiesOf<ProjectSummary> = {
  name: text("shop"),
  health: text("down", "A word or short phrase for display"),
  status: text("db.shop: down", "The same, with the service that causes it"),
  stopped: flag(false),
  source: nullable(
    object({
      path,
      profiles: list(text("debug")),
      services: list(name, "Also those of inactive profiles"),
      inputs: optional(
        list(object({ name: text("production.env"), path: text("/srv/shop/production.env") })),
      ),
    }),
  ),
  release: nullable(liveRelease),
  expiresAt: optional(time),
  operation: nullable(operationId),
  services: list(serviceSummary),
  volumes: list(text("db.shop/data")),
  imageData: list(
    object({ service: name, host: text("h1"), paths: list(text("/var/lib/mysql")) }),
    "The data in the `VOLUME` paths of images",
  ),
  survival: optional(
    object({
      survives: flag(true, "Whether it survives the loss of any one host. False if that is unknown."),
      text: text("yes, drilled 3d ago", "For display"),
    }),
  ),
};

const deploy = view<DeployView>("ProjectDeploy", {
  time,
  cause: text("deploy"),
  user: optional(text("alice")),
  path: nullable(path),
  added: list(name),
  changed: list(name),
  pruned: list(name),
});

const hostLoss = view<HostLoss>("HostLoss", {
  host: text("h1"),
  outcome: choice("continues", "restarts", "waits", "stops"),
  services: list(name, "Those that would be interrupted"),
  loses: list(text("the last seconds of writes")),
  advice: list(text("remove Lost=wait from web.shop")),
  unprotected: optional(list(text("db.shop/data"), "The data there that has neither a standby nor a backup")),
});

export const projectRoutes = {
  tag: "Services",
  ...serviceErrors,
  routes: withForwarding("projects", { bodyLimit: 2 * 2 ** 20 }, [
    route("GET /argosy/v1/projects", {
      summary: "List the projects and their health",
      ...reading,
      dashboard: {},
      ...pageOf("projects", view<ProjectSummary>("ProjectSummary", summary), (each) => each.name),
      onLeader: (_request, projects) => projects.projects(),
    }),
    route("GET /argosy/v1/projects/:name", {
      summary: "Get a project, its earlier deploys, and what the loss of each host would do to it",
      ...reading,
      dashboard: {},
      response: view<ProjectStatus>("Project", {
        ...summary,
        poolMove: optional(choice("due", "running")),
        hostLoss: list(hostLoss, "A host that is not listed has nothing of the project"),
        standby: nullable(
          object({
            primary: text("h1"),
            host: nullable(text("h2")),
            state: choice(...standbyStates),
            lastDrill: optional(
              object({
                time,
                durationMs: integer(14_000),
                problem: nullable(text("db.shop: exited with status 1")),
              }),
            ),
            promise: optional(
              object({
                hasAnsweredWrites: flag(
                  true,
                  "Every write that a synchronous route has answered is on both hosts",
                ),
                notCovered: list(text("the published port 5432")),
                slowBecause: nullable(
                  text("the standby is behind", "Why a failover would wait for the agent TTL"),
                ),
              }),
            ),
            drillEveryMs: optional(integer(604_800_000)),
            problems: list(text("the standby of shop is over a minute behind; run agent volume list")),
          }),
        ),
        deploys: list(deploy, "Newest first"),
        ...releaseList,
      }),
      errors: { 404: "Not found" },
      onLeader: ({ params }, projects) => projects.project(params.name),
    }),
    route("PUT /argosy/v1/projects/:name/state", {
      summary: "Stop or start a project in the order of its dependencies",
      ...changing,
      body: closed({ stopped: flag(true) }, { stopped: true }),
      event: ({ params, body }) => ({
        project: params.name,
        message: body.stopped ? "project stopped" : "project started",
      }),
      onLeader: ({ params, body, user }, projects) => projects.switchProject(params.name, body.stopped, user),
    }),
    route("GET /argosy/v1/projects/:name/rollback", {
      summary: "List the secrets that have changed since the deploy to which a project's rollback returns",
      ...reading,
      response: rollbackPreview,
      errors: changing.errors,
      onLeader: ({ params }, projects) => projects.previewProjectRollback(params.name),
    }),
    route("POST /argosy/v1/projects/:name/rollback", {
      summary: "Cancel a project's rollouts, or undo its last deploy",
      description: "Unlike the rollback of releases, it also goes back right after a failed release.",
      ...changing,
      body: closed({ force, keepSecrets, startEmpty }, {}),
      event: ({ params }) => ({ project: params.name, message: "project rolled back" }),
      onLeader({ params, body, user }, projects) {
        const { force = false, keepSecrets = true, startEmpty } = body;
        if (keepSecrets) return projects.rollbackProjectWithSecrets(params.name, force, user, startEmpty);
        return projects.rollbackProject(params.name, force, user, startEmpty);
      },
    }),
    route("POST /argosy/v1/projects/:name/releases/rollback", {
      summary: "Cancel a project's rollouts, or return to an earlier release",
      description:
        "Without `to`, it undoes the last deploy that changed something, unless a release has just failed.",
      ...changing,
      dashboard: { fields: ["to", "keepSecrets", "dryRun"] },
      hasDryRun: true,
      body: closed(
        { to: optional(integer(13, "The number of a release")), force, keepSecrets, startEmpty, dryRun },
        {},
      ),
      event: ({ params }, { changes }) =>
        changes.length > 0 ? { project: params.name, message: "project rolled back" } : [],
      onLeader({ params, body, user }, projects) {
        const { to, force = false, keepSecrets = true, startEmpty } = body;
        const options = { to, force, keepsSecrets: keepSecrets, leavesData: startEmpty };
        if (!body.dryRun) return projects.rollbackRelease(params.name, options, user);
        if (to === undefined) throw new ServiceError("services.invalid", '"dryRun" needs "to"');
        return projects.planReleaseRollback(params.name, to, options);
      },
    }),
    route("POST /argosy/v1/projects/:name/releases", {
      summary: "Record a release that failed before the cluster accepted it",
      ...changing,
      response: object({ number: integer(15) }),
      body: closed(
        {
          failure: choice("files", "build", "refused"),
          release: checkedByHandler(optional<ReleaseOrigin>(releaseOriginSchema)),
        },
        { failure: "build" },
      ),
      event: () => [],
      onLeader: ({ params, body, user }, projects) =>
        projects.recordFailedRelease(params.name, body.failure, body.release, user),
    }),
    route("POST /argosy/v1/projects/:name/drills", {
      summary: "Start a project's services on a snapshot on its standby, cut off from everything else",
      ...changing,
      roles: operators,
      response: object({ operation: nullable(operationId) }),
      body: closed(
        { everyMs: optional(integer(604_800_000, "Also repeats it at this interval. 0 only ends that.")) },
        {},
      ),
      event: () => [],
      onLeader: ({ params, body, user }, projects) =>
        projects.drillProject(params.name, body.everyMs ?? null, user),
    }),
    route("DELETE /argosy/v1/projects/:name", {
      summary: "Start removing a project",
      ...changing,
      query: {
        volumes: optional(flag(false, "Permanently delete its volumes and secrets too")),
        confirm: optional(text("shop", "With `volumes`, it must be the project's name")),
        forget: optional(flag(false, "Leave the directories on hosts that are down")),
      },
      event: ({ params, query }) => ({
        project: params.name,
        message: query.volumes === "true" ? "project removed with its data" : "project removed",
      }),
      onLeader({ params, query, user }, projects) {
        const { volumes, confirm, forget } = query;
        const options = { volumes: volumes === "true", confirm, forget: forget === "true" };
        return projects.removeProject(params.name, options, user);
      },
    }),
  ]),
} satisfies RouteGroup<Modules>;
