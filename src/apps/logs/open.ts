/** Serves logs. Their code is loaded at the first request. */

import { serveRoutes } from "../../api/serve-routes.ts";
import { lazy } from "../../base/lazy.ts";
import type { AppsContext } from "../runtime/open.ts";
import { logRoutes } from "./routes.ts";

export function openLogs(context: AppsContext): void {
  const streams = lazy(async () => (await import("./shell/open.ts")).openLogStreams(context));
  context.serve(serveRoutes(logRoutes, { streams }));
}
