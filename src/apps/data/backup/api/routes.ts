/** The routes of backups. Those that use the repository return a job, which the client follows. */

import type { Readable } from "node:stream";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import {
  admins,
  deployers,
  operators,
  projectViewers,
  readsUnits,
  viewers,
} from "../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../host/routes/route.ts";
import {
  flag,
  list,
  nullable,
  object,
  optional,
  text,
  time,
  where,
} from "../../../../host/routes/schema/schema.ts";
import { serviceErrors, withoutBody } from "../../../rollout/controller/api/errors.ts";
import { withForwarding } from "../../../rollout/controller/api/forwarding.ts";
import { closed } from "../../../rollout/controller/api/schemas.ts";
import type { LeaderCommands } from "../../../rollout/controller/shell/leader-commands.ts";
import { operationId, waitOf, waitQuery } from "../../../rollout/operations/api/schemas.ts";
import { volumeNote } from "../../volumes/api/notes.ts";
import { sendArchive } from "../../volumes/api/routes.ts";
import { removalMax } from "../core/removal.ts";
import type { BackupOperations } from "../shell/operations.ts";
import { backupCommands } from "./commands.ts";
import * as schemas from "./schemas.ts";

export interface BackupRoutesModules {
  readonly leader: LeaderCommands<BackupOperations>;
  /** Resolves when the first bytes have arrived. */
  readonly dump: (snapshot: string) => Promise<Readable>;
  readonly archive: (snapshot: string) => Promise<Readable>;
}

const route = routesWith<BackupRoutesModules, BackupOperations>();
const bodyLimit = 64 * 1024;

const reading = { roles: viewers, permission: readsUnits };
const errors = { 404: "Not found", 409: "Backups are not set up, or the volume is not backed up" };
const starting = { roles: operators, response: schemas.job, errors };
const at = optional(time);

export const backupRoutes = {
  tag: "Volumes",
  ...serviceErrors,
  onError: (reply, error) =>
    serviceErrors.onError(reply, withoutBody(error, "a JSON object of at most 64 KiB")),
  routes: withForwarding("backups", { bodyLimit: 2 * bodyLimit, commands: backupCommands }, [
    route("GET /argosy/v1/backup", {
      summary: "Get the backup settings and the state of each volume's backups",
      ...reading,
      dashboard: {},
      response: schemas.status,
      onLeader: (_request, backups) => backups.status(),
    }),
    route("PUT /argosy/v1/backup", {
      summary: "Start setting up backups",
      description:
        "Optional settings that are left out keep their values. Nothing is stored unless the job succeeds.",
      roles: admins,
      bodyLimit,
      body: schemas.setup,
      response: schemas.job,
      errors: { 409: "The recovery key has not been saved" },
      event: () => "backups set up",
      onLeader: ({ body, user }, backups) => backups.setUp(body, user),
    }),
    route("DELETE /argosy/v1/backup/schedule", {
      summary: "Disable scheduled backups",
      roles: admins,
      response: schemas.status,
      errors: { 409: "Backups are not set up" },
      event: () => "scheduled backups disabled",
      effect: "idempotent",
      onLeader: (_request, backups) => backups.disable(),
    }),
    route("GET /argosy/v1/backup/jobs/:id", {
      summary: "Get the progress and result of a backup job",
      ...reading,
      roles: projectViewers,
      dashboard: {},
      query: waitQuery,
      response: schemas.job,
      errors: { 404: "The leader has changed, or the job ended long ago" },
      isLongPoll: true,
      onLeader: ({ params, query }, backups) =>
        query.after === undefined ? backups.job(params.id) : backups.watch(params.id, waitOf(query)),
    }),
    route("POST /argosy/v1/backup/list", {
      summary: "Start listing the backups in the repository",
      ...starting,
      roles: deployers,
      audit: () => false,
      dashboard: { fields: ["volume"] },
      body: closed({ volume: optional(text("db/data")) }, {}),
      event: null,
      effect: "read",
      onLeader: ({ body }, backups) => backups.list(body.volume ?? null),
    }),
    route("POST /argosy/v1/backup/run", {
      summary: "Start backing up all volumes and the store",
      ...starting,
      event: () => "backup of the cluster started",
      onLeader: ({ user }, backups) => backups.run(user),
    }),
    route("POST /argosy/v1/projects/:name/backup", {
      summary: "Start backing up the volumes of a project",
      ...starting,
      roles: deployers,
      event: ({ params }) => ({ project: params.name, message: "backup started" }),
      onLeader: ({ params, user }, backups) => backups.backUpProject(params.name, user),
    }),
    route("POST /argosy/v1/backup/remove", {
      summary: "Start deleting the backups of volumes that no longer exist",
      ...starting,
      bodyLimit: 2 * bodyLimit - 1024,
      body: closed(
        {
          subject: where(text("pr-*", "A volume's ID, a project, or a prefix of projects that ends in `*`"), {
            maxLength: 256,
          }),
          snapshots: where(list(text("0".repeat(64)), "Those that the user has confirmed. Others stay."), {
            maxItems: removalMax,
          }),
        },
        { subject: "pr-*", snapshots: [] },
      ),
      event: () => "deletion of backups started",
      onLeader: ({ body, user }, backups) => backups.remove(body.subject, body.snapshots, user),
    }),
    route("POST /argosy/v1/backup/verify", {
      summary: "Start verifying the repository",
      ...starting,
      body: closed({ all: optional(flag(false, "Read all data instead of the next part")) }, {}),
      event: () => "verification of the backups started",
      onLeader: ({ body, user }, backups) => backups.verify(body.all ?? false, user),
    }),
    route("POST /argosy/v1/backup/restore", {
      summary: "Start restoring every volume whose host is down or whose directory is missing",
      ...starting,
      body: closed({ at }, {}),
      event: () => "restore of all lost volumes started",
      onLeader: ({ body, user }, backups) => backups.restoreAll(body, user),
    }),
    route("POST /argosy/v1/backup/restore-service", {
      summary: "Start restoring all members of a database together",
      description:
        "It stops the service and its clients, and deletes its keys in the store. The previous data is kept.",
      roles: operators,
      bodyLimit: 16 * 1024,
      body: closed(
        {
          service: text("db.shop"),
          at,
          command: where(optional(list(text("psql"), "Reads the dump from its standard input")), {
            minItems: 1,
          }),
          copies: optional(flag(false, "Use the kept copies that were in use at `at`, instead of a backup")),
          stop: where(optional(list(text("web.shop"), "Clients that do not depend on the service")), {
            maxItems: 32,
          }),
        },
        { service: "db.shop", command: ["psql"] },
      ),
      response: object({ operation: operationId }),
      errors,
      event: ({ body }) => ({ service: body.service, message: "restore started" }),
      onLeader: ({ body, user }, backups) => backups.restoreService(body, user),
    }),
    route("GET /argosy/v1/backup/load-errors/:id", {
      summary: "Get the standard error of the command with which an operation loaded a dump",
      description: "It may quote data, so it is not stored. It is null after a change of leader.",
      roles: operators,
      response: object({ errors: nullable(text('ERROR:  role "app" already exists')) }),
      onLeader: ({ params }, backups) => backups.loadErrors(Number(params.id)),
    }),
    route("GET /argosy/v1/backup/dumps/:snapshot", {
      summary: "Read the output of a backup command",
      description: "The connection is reset if the output is incomplete.",
      roles: operators,
      audit: () => true,
      response: text(""),
      responseType: "application/octet-stream",
      errors: { 409: "Backups are not set up" },
      options: () => ({ exposeHeadRoute: false }),
      event: ({ params }) => `dump ${params.snapshot} read`,
      async handle({ params }, { dump }, reply) {
        if (!/^[0-9a-f]{8,64}$/.test(params.snapshot))
          throw new ServiceError("services.invalid", "invalid snapshot ID; see agent backup list");
        const output = await dump(params.snapshot);
        // A client that has already left would never close the stream.
        if (reply.raw.destroyed) output.destroy();
        return reply.type("application/octet-stream").send(output);
      },
    }),
    route("GET /argosy/v1/backup/archives/:snapshot", {
      summary: "Export the backup of a volume's files as a tar archive",
      description:
        "The server restores it to its disk first. The connection is reset if the archive is incomplete.",
      roles: operators,
      audit: () => true,
      response: text("", "A POSIX tar archive"),
      responseType: "application/x-tar",
      errors: { 404: "Not found", 409: "Backups are not set up" },
      options: () => ({ exposeHeadRoute: false }),
      event: ({ params }) => `backup ${params.snapshot.slice(0, 8)} exported`,
      handle: async ({ params }, { archive }, reply) => sendArchive(reply, await archive(params.snapshot)),
    }),
    route("POST /argosy/v1/volumes/:id/backup", {
      summary: "Start backing up a volume, with the other volumes of its replica",
      ...starting,
      roles: deployers,
      event: ({ params }) => volumeNote("backup", [params.id]),
      onLeader: ({ params, user }, backups) => backups.backUp(params.id, user),
    }),
    route("POST /argosy/v1/volumes/:id/restore", {
      summary: "Start restoring a volume, with the other volumes of its replica",
      description:
        "It uses the newest backup, or the newest snapshot or backup up to `at`. The previous data is kept.",
      ...starting,
      body: closed(
        {
          at,
          to: where(optional(text("h2", "A host name or machine ID")), { maxLength: 256 }),
          only: optional(flag(false, "Leave out the other volumes of the replica")),
          exact: optional(flag(false, "Fail unless a snapshot or backup has exactly the time `at`")),
          backupOnly: optional(flag(false, "Use a backup, although a snapshot may be closer to `at`")),
          from: where(optional(text("db.shop/data", "Use a snapshot or backup of this volume")), {
            maxLength: 256,
          }),
        },
        { to: "h2" },
      ),
      event: ({ params }) => volumeNote("restore", [params.id]),
      onLeader: ({ params, body, user }, backups) => backups.restore(params.id, body, user),
    }),
  ]),
} satisfies RouteGroup<BackupRoutesModules>;
