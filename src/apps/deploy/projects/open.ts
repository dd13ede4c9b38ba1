/** Connects the commands on projects to the leader and the API. */

import type { AgentContext } from "../../../cluster/context.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import type { LeaderAccess } from "../services/shell/leader-access.ts";
import { projectRoutes } from "./api/routes.ts";
import { projectTask } from "./shell/commands.ts";

export function openProjects({ services, serve }: AgentContext & { readonly services: LeaderAccess }): void {
  serve(serveRoutes(projectRoutes, { leader: services.addTask(projectTask(services.modules)) }));
}
