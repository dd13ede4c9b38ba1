/**
 * The fastify plugins of the operator's endpoints (etcd.md section 13). `opsPlugin` is for the client port: all of them, and
 * etcd's answer to unknown paths; `monitorPlugin` has those that `--listen-metrics-urls` serves as well.
 */
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import type { FastifyInstance, RouteHandlerMethod } from "fastify";
import type { Clock } from "../../../base/ports.ts";
import type { MetricRegistry } from "../../../host/metrics/metric-registry.ts";
import { ownOpenFilesMax } from "../../../host/open-files.ts";
import { healthChecks, type Probe, runChecks } from "./checks.ts";
import { debugVars, type RaftStatus } from "./debug-vars.ts";
import { anyMethodRoute, getRoute, goError, plainText, queryValues } from "./go-text.ts";
import { type HealthSources, healthReason } from "./health.ts";
import type { HealthObserver } from "./health-metrics.ts";
import { serverVersion, versionsOf } from "./version.ts";

export interface MonitorModules extends HealthSources {
  readonly registry: MetricRegistry;
  readonly observer: HealthObserver;
  /** On a proxy: the metrics of a server behind it. Throws if none answers. */
  readonly serverMetrics?: () => Promise<string>;
}

export interface OpsModules extends MonitorModules {
  /** Whether the cluster has agreed on its version, i.e. has had a leader. */
  clusterDecided(): boolean;
  readonly etcdVersion?: string;
  /** For /debug/vars; null on an agent without a raft member. */
  raftStatus(): RaftStatus | null;
}

const compressed = promisify(gzip);

/** Register it on the root instance: the not-found answer is meant for the whole port. */
export function opsPlugin(modules: OpsModules): (app: FastifyInstance) => Promise<void> {
  return onRoot(async (app) => {
    notFound(app);
    getRoute(app, "/version", (_request, reply) => {
      const versions = versionsOf(modules.etcdVersion ?? serverVersion);
      if (!modules.clusterDecided()) versions.etcdcluster = "not_decided";
      reply.header("content-type", "application/json");
      // As bytes: to a text fastify would add a charset, which etcd does not have here.
      return reply.send(Buffer.from(JSON.stringify(versions)));
    });
    app.get("/debug/vars", (_request, reply) =>
      reply.type("application/json; charset=utf-8").send(debugVars(modules.raftStatus(), ownOpenFilesMax())),
    );
    monitorRoutes(app, modules);
  });
}

/** /metrics, /health, /livez and /readyz, and nothing else. */
export function monitorPlugin(modules: MonitorModules): (app: FastifyInstance) => Promise<void> {
  return onRoot(async (app) => {
    notFound(app);
    monitorRoutes(app, modules);
  });
}

function healthHandler(modules: MonitorModules): RouteHandlerMethod {
  return async (request, reply) => {
    const serializable = queryValues(request, "serializable")[0] === "true";
    const reason = await healthReason(modules, { serializable, exclude: queryValues(request, "exclude") });
    modules.observer.health(reason === "");
    // `health` is a string: clients compare it with "true".
    const body = JSON.stringify({ health: reason === "" ? "true" : "false", reason });
    return reason === "" ? reply.type(plainText).send(body) : goError(reply, 503, body);
  };
}

/** /health, /livez and /readyz. */
export function healthRoutes(app: FastifyInstance, modules: MonitorModules): void {
  getRoute(app, "/health", healthHandler(modules));
  for (const probe of Object.keys(healthChecks) as Probe[]) {
    probeRoute(app, modules, probe, `/${probe}`, (name, excluded) => !excluded.includes(name));
    for (const only of Object.keys(healthChecks[probe])) {
      probeRoute(app, modules, probe, `/${probe}/${only}`, (name) => name === only);
    }
  }
}

function monitorRoutes(app: FastifyInstance, modules: MonitorModules): void {
  healthRoutes(app, modules);
  const { serverMetrics } = modules;
  if (!serverMetrics) {
    metricsRoute(app, modules);
    return;
  }
  getRoute(app, "/proxy/health", healthHandler(modules));
  metricsRoute(app, modules, "/proxy/metrics");
  metricsRoute(app, modules, "/metrics", async (own) => withMissingFamilies(await serverMetrics(), own));
}

/** Adds the metric families of `own` that `text` lacks, so that none of the proxy's names disappears in front of a real etcd. */
function withMissingFamilies(text: string, own: string): string {
  const families = own.split(/^(?=# HELP )/m);
  return text + families.filter((family) => !text.includes(`# TYPE ${family.split(" ", 3)[2]} `)).join("");
}

/** GET /metrics: Prometheus text. */
export function metricsRoute(
  app: FastifyInstance,
  modules: { readonly registry: MetricRegistry; readonly clock: Clock },
  url = "/metrics",
  complete: (own: string) => Promise<string> = async (own) => own,
): void {
  // etcd answers any method here.
  anyMethodRoute(app, url, async (request, reply) => {
    const text = await complete(await modules.registry.renderInSlices(modules.clock)).catch(
      (error: Error) => error,
    );
    if (text instanceof Error) return goError(reply, 500, text.message);
    reply.type("text/plain; version=0.0.4; charset=utf-8");
    if (!/\bgzip\b/.test(String(request.headers["accept-encoding"] ?? ""))) return reply.send(text);
    // In a thread of the pool; the text is long, and says much the same in every line.
    return reply.header("content-encoding", "gzip").send(await compressed(text));
  });
}

function probeRoute(
  app: FastifyInstance,
  modules: MonitorModules,
  probe: Probe,
  url: string,
  wanted: (name: string, excluded: readonly string[]) => boolean,
): void {
  getRoute(app, url, async (request, reply) => {
    const excluded = queryValues(request, "exclude");
    const result = await runChecks(probe, (name) => wanted(name, excluded), modules, modules.observer.check);
    if (!result.ok) return goError(reply, 503, result.report);
    const verbose = queryValues(request, "verbose").length > 0;
    reply.header("x-content-type-options", "nosniff").type(plainText);
    return reply.send(verbose ? `${result.report}ok\n` : "ok\n");
  });
}

function notFound(app: FastifyInstance): void {
  app.setNotFoundHandler((_request, reply) => goError(reply, 404, "404 page not found"));
}

/** fastify reads this mark and does not encapsulate the plugin, so its not-found handler holds for the root. */
function onRoot(plugin: (app: FastifyInstance) => Promise<void>): (app: FastifyInstance) => Promise<void> {
  return Object.assign(plugin, { [Symbol.for("skip-override")]: true });
}
