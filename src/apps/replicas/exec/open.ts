/** Serves sessions. Their code is loaded at the first use. */

import { readdir } from "node:fs/promises";
import { messageOf } from "../../../base/errors.ts";
import { lazy } from "../../../base/lazy.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import type { AppsContext } from "../runtime/open.ts";
import { sessionRoutes } from "./routes.ts";

export function openSessions(context: AppsContext): void {
  const directory = `${context.runtime.runDirectory}.sessions`;
  const sessions = lazy(async () => (await import("./shell/sessions.ts")).loadSessions(directory, context));
  void endLeftovers(directory).catch((error) =>
    context.logger.warn({ problem: messageOf(error) }, "failed to end the commands of earlier sessions"),
  );
  context.serve(serveRoutes(sessionRoutes, { sessions }));
  context.beforeDrain(async () => (await sessions.opened?.catch(() => null))?.close());
}

async function endLeftovers(directory: string): Promise<void> {
  const names = await readdir(directory).catch(() => []);
  if (names.length > 0) await (await import("./host/processes.ts")).endLeftovers(directory, names);
}
