/** The routes of volumes. `:id` is a volume's ID, or the name of a service or volume that has only one match. */

import { Readable } from "node:stream";
import type { FastifyReply } from "fastify";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import {
  deployers,
  type Grant,
  operators,
  projectViewers,
  readsUnits,
} from "../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../host/routes/route.ts";
import { pageOf } from "../../../../host/routes/schema/pages.ts";
import {
  flag,
  integer,
  object,
  optional,
  text,
  undescribed,
  where,
} from "../../../../host/routes/schema/schema.ts";
import { serviceErrors } from "../../../rollout/controller/api/errors.ts";
import { withForwarding } from "../../../rollout/controller/api/forwarding.ts";
import { closed, force } from "../../../rollout/controller/api/schemas.ts";
import { operationId } from "../../../rollout/operations/api/schemas.ts";
import { assertDeletesData, assertProject, hasProject, projectOfVolume } from "../../../spec/model/grant.ts";
import { projectOf } from "../../../spec/model/names.ts";
import type { VolumeView } from "../core/views.ts";
import type { VolumeAccess } from "../shell/access.ts";
import type { VolumeOperations } from "../shell/operations.ts";
import { volumeCommands } from "./commands.ts";
import { volumeNote } from "./notes.ts";
import * as schemas from "./schemas.ts";

interface Modules {
  readonly volumes: VolumeAccess;
  readonly leader: VolumeAccess["leader"];
}

const route = routesWith<Modules, VolumeOperations>();
const tarType = "application/x-tar";

const errors = { 404: "Not found", 409: "The current state does not allow the change" };
const reading = { roles: projectViewers, permission: readsUnits };
const starting = { roles: operators, response: schemas.taskStart, errors };
const to = optional(text("h2", "A host name or machine ID"));
const dryRun = optional(flag(false, "Only report what would change"));
const copy = where(optional(integer(1, "A kept copy, instead of the volume itself")), { minimum: 1 });

export const volumeRoutes = {
  tag: "Volumes",
  ...serviceErrors,
  routes: withForwarding("volumes", { bodyLimit: 16_384, commands: volumeCommands }, [
    route("GET /argosy/v1/volumes", {
      summary: "List volumes",
      ...reading,
      dashboard: {},
      ...pageOf("volumes", schemas.volume, ({ id }) => id),
      async onLeader({ grant }, volumes) {
        const all = (await volumes.list()).volumes;
        return {
          volumes: all
            .filter(({ id }) => hasProject(grant, projectOfVolume(id)))
            .map((each) => viewFor(grant, each)),
        };
      },
    }),
    route("GET /argosy/v1/volumes/:id", {
      summary: "Get a volume and its latest task",
      ...reading,
      query: { measure: optional(flag(false, "Measure its size first, for up to five seconds")) },
      response: schemas.volume,
      errors: { 404: errors[404] },
      async onLeader({ params, query, grant }, volumes) {
        const id = await grantedId(params.id, grant, volumes);
        return viewFor(grant, await volumes.status(id, query.measure === "true"));
      },
    }),
    route("GET /argosy/v1/volumes/:id/restore-points", {
      summary: "List and measure a volume's snapshots and kept copies",
      ...reading,
      response: schemas.restorePoints,
      errors,
      onLeader: async ({ params, grant }, volumes) =>
        volumes.restorePoints(await grantedId(params.id, grant, volumes)),
    }),
    route("POST /argosy/v1/volumes/:id/move", {
      summary: "Start moving a volume and its replica to another host",
      ...starting,
      body: closed(
        {
          to,
          alreadyCopied: optional(flag(false, "The host paths are on that host already")),
          force,
          dryRun,
        },
        { to: "h2" },
      ),
      hasDryRun: true,
      event: (_request, { volumes }) => volumeNote("move", volumes),
      onLeader: ({ params, body, user }, volumes) => volumes.move(params.id, body, user),
    }),
    route("POST /argosy/v1/volumes/:id/reset", {
      summary: "Start replacing a volume with an empty one",
      description: "The previous data is kept. If its host is down, the replica starts on another.",
      ...starting,
      body: closed({ to, dryRun }, { to: "h2" }),
      hasDryRun: true,
      event: (_request, { volumes }) => volumeNote("reset", volumes),
      onLeader: ({ params, body, user }, volumes) => volumes.reset(params.id, body, user),
    }),
    route("POST /argosy/v1/volumes/:id/revert", {
      summary: "Start replacing a volume with one of its kept copies",
      description:
        "The replica's other volumes return to their copies of the same time. The previous data is kept.",
      ...starting,
      body: closed(
        { copy: where(integer(1, "The ID of the kept copy"), { minimum: 1 }), to, dryRun },
        { copy: 1 },
      ),
      hasDryRun: true,
      event: (_request, { volumes }) => volumeNote("revert", volumes),
      onLeader: ({ params, body, user }, volumes) => volumes.revert(params.id, body.copy, body, user),
    }),
    route("POST /argosy/v1/volumes/:id/promote", {
      summary: "Start a project's services on its standby",
      description:
        "If their host is lost, so are the writes that the standby lacks. The previous data is kept.",
      ...starting,
      body: closed(
        {
          to,
          force: optional(flag(false, "Go on if their host is up, but cannot send its last writes")),
          dryRun,
        },
        {},
      ),
      hasDryRun: true,
      event: (_request, { volumes }) => volumeNote("promotion", volumes),
      onLeader: ({ params, body, user }, volumes) => volumes.promote(params.id, body, user),
    }),
    route("POST /argosy/v1/volumes/:id/import", {
      summary: "Start replacing a volume's files, or creating the volume",
      description:
        "Send the archive with PUT /argosy/v1/volume-uploads/TASK within a minute. The previous data is kept.",
      ...starting,
      body: closed({ to, dryRun }, { to: "h2" }),
      hasDryRun: true,
      event: (_request, { volumes }) => volumeNote("import", volumes),
      onLeader: ({ params, body, user }, volumes) => volumes.import(params.id, body, user),
    }),
    route("GET /argosy/v1/volumes/:id/archive", {
      summary: "Export a volume as a tar archive",
      description:
        "It shows one instant, for which the replicas may pause. The connection is reset if the archive is incomplete.",
      roles: operators,
      permission: "agent",
      audit: () => true,
      query: { copy, stop: optional(flag(false, "Stop the replicas meanwhile, instead of pausing them")) },
      response: text("", "A POSIX tar archive"),
      responseType: tarType,
      errors,
      options: () => ({ exposeHeadRoute: false }),
      event: ({ params }) => volumeNote("export", [params.id]),
      async handle({ params, query }, { volumes }, reply) {
        const request = { copy: query.copy ? Number(query.copy) : null, stop: query.stop === "true" };
        return sendArchive(reply, await volumes.download(params.id, request));
      },
    }),
    route("GET /argosy/v1/volumes/:id/snapshots/:time/archive", {
      summary: "Export a volume's newest snapshot up to a time as a tar archive",
      description:
        "The time is in milliseconds since 1970. The connection is reset if the archive is incomplete.",
      roles: operators,
      permission: "agent",
      audit: () => true,
      query: { exact: optional(flag(false, "Fail unless a snapshot has exactly that time")) },
      response: text("", "A POSIX tar archive"),
      responseType: tarType,
      errors,
      options: () => ({ exposeHeadRoute: false }),
      event: ({ params }) => volumeNote("export", [params.id]),
      async handle({ params, query }, { volumes }, reply) {
        if (!/^\d{1,15}$/.test(params.time))
          throw new ServiceError("services.invalid", "invalid time; see agent volume restore-points ID");
        const request = { copy: null, stop: false, at: Number(params.time), exact: query.exact === "true" };
        return sendArchive(reply, await volumes.download(params.id, request));
      },
    }),
    route("DELETE /argosy/v1/volumes/:id", {
      summary: "Start deleting a volume with its kept copies, or one kept copy",
      ...starting,
      roles: deployers,
      query: {
        confirm: optional(text("db/data", "Must be the volume's ID. Without it, the request is a dry run.")),
        copy,
        forget: optional(
          flag(false, "Leave the directories on hosts that are down, and only drop their records"),
        ),
      },
      event: ({ query }, { volumes }) =>
        volumeNote(query.copy === undefined ? "removal" : "removal of a kept copy", volumes),
      async onLeader({ params, query, user, grant }, volumes) {
        assertDeletesData(grant);
        const options = {
          confirm: query.confirm ?? null,
          copy: query.copy ? Number(query.copy) : null,
          forget: query.forget === "true",
        };
        return volumes.remove(await grantedId(params.id, grant, volumes), options, user, grant);
      },
    }),
    route("POST /argosy/v1/machines/:id/drain", {
      summary: "Drain a machine, and start moving its volumes to other hosts",
      description: "The operation ends when the volumes and all replicas that can move have left.",
      roles: operators,
      body: closed({ force }, {}),
      response: object({ operation: operationId }),
      errors,
      event: ({ params }) => `drain of the machine ${params.id} started`,
      onLeader: ({ params, body, user }, volumes) => volumes.drain(params.id, body.force === true, user),
    }),
  ]),
} satisfies RouteGroup<Modules>;

export const uploadRoutes = {
  tag: "Volumes",
  ...serviceErrors,
  hasStreamBodies: true,
  routes: [
    route("PUT /argosy/v1/volume-uploads/:task", {
      summary: "Send the archive of an import",
      description: "Responds when the archive has been unpacked. The task then goes on.",
      roles: operators,
      permission: "agent",
      body: undescribed<Readable>(),
      bodyType: tarType,
      parsedByHandler: true,
      response: null,
      statuses: [204],
      errors,
      event: null,
      async handle({ params, body }, { volumes }, reply) {
        await volumes.upload(Number(params.task), (body ?? Readable.from([])) as Readable);
        return reply.code(204).send();
      },
    }),
  ],
} satisfies RouteGroup<Modules>;

async function grantedId(
  typed: string,
  grant: Grant | undefined,
  volumes: VolumeOperations,
): Promise<string> {
  if (!grant) return typed;
  assertProject(grant, projectOfVolume(typed), `the volume ID ${typed}`);
  // The name of a service can also stand for the owner of a volume that it mounts.
  const { id } = await volumes.status(typed, false);
  assertProject(grant, projectOfVolume(id), `the volume ${typed}`);
  return id;
}

function viewFor(grant: Grant | undefined, volume: VolumeView): VolumeView {
  return { ...volume, services: volume.services.filter((name) => hasProject(grant, projectOf(name))) };
}

export function sendArchive(reply: FastifyReply, archive: Readable): FastifyReply {
  // A client that has already left would never close the stream.
  if (reply.raw.destroyed) archive.destroy();
  return reply.type(tarType).send(archive);
}
