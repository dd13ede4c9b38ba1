/** The route on which the leader has a host run restic. Its body carries the repository's credentials. */
import { admins, unlessFromHost } from "../../../api/core/access.ts";
import { undescribed } from "../../../api/openapi/schema.ts";
import { type RouteGroup, routesWith } from "../../../api/route.ts";
import { conflict } from "../../../records/core/service-error.ts";
import { serviceErrors } from "../../services/api/errors.ts";
import type { HostBackups, HostCall } from "../host/host-backups.ts";

interface Modules {
  readonly machineId: string;
  readonly backups: () => Promise<HostBackups>;
}

export const backupHostRoutes = {
  tag: "Volumes",
  ...serviceErrors,
  routes: [
    routesWith<Modules>()("POST /argosy/v1/host-backup", {
      summary: "Back up or restore one host's volumes",
      internal: true,
      roles: admins,
      onWorker: "server",
      permission: "agent",
      audit: unlessFromHost,
      bodyLimit: 256 * 1024,
      parsedByHandler: true,
      response: undescribed<unknown>(),
      async handle({ query, body }, { machineId, backups }, reply) {
        if (query.machine !== machineId)
          throw conflict("another machine has its address now; see agent machine list");
        const { respond } = await import("../../volumes/host/respond.ts");
        return respond(reply, async ({ signal, progress }) =>
          (await backups()).perform(body as HostCall, { signal, progress }),
        );
      },
    }),
  ],
} satisfies RouteGroup<Modules>;
