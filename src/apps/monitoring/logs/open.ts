/** Serves logs. Their code is loaded at the first request. */

import { lazy } from "../../../base/lazy.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import type { AppsContext } from "../../replicas/runtime/open.ts";
import { logRoutes } from "./routes.ts";

export function openLogs(context: AppsContext): void {
  const streams = lazy(async () => (await import("./shell/open.ts")).openLogStreams(context));
  context.serve(serveRoutes(logRoutes, { streams }));
}
