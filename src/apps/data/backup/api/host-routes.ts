/** The route on which the leader has a host run restic. Its body carries the repository's credentials. */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import { admins, unlessFromHost } from "../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../host/routes/route.ts";
import { undescribed } from "../../../../host/routes/schema/schema.ts";
import { serviceErrors } from "../../../rollout/controller/api/errors.ts";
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
