/** Connects the certificates of the ingress to the rest of the agent. Their code is loaded only once a route or a request needs it. */
import type { FastifyPluginAsync } from "fastify";
import type { MetricRegistry } from "../../api/ops/metric-registry.ts";
import { serveRoutes } from "../../api/serve-routes.ts";
import { certificateRoutes } from "./api/routes.ts";
import { thumbprintIn } from "./core/served.ts";
import type { CertificateView } from "./core/views.ts";
import { leadCertificates } from "./shell/lead.ts";
import type { Secrets } from "../secrets/shell/store.ts";
import type { LeaderAccess } from "../services/shell/leader-access.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import type { RegistryView } from "../../units/shell/registry-view.ts";

interface CertificatesModules {
  readonly secrets: Secrets;
  readonly services: LeaderAccess;
  readonly view: RegistryView;
  readonly metrics: MetricRegistry;
  readonly clock: Clock;
  readonly logger: Logger;
}

const samplesMax = 100;

/** Returns the routes. */
export function openCertificates(modules: CertificatesModules): FastifyPluginAsync {
  const { secrets, services, view, metrics, clock } = modules;
  const host = { clock, logger: modules.logger.child({ module: "certificates" }) };
  const { commands, isRunning } = leadCertificates(services, view, async (controller, follow) => {
    const { CertificateOperations, realPorts } = await import("./shell/open.ts");
    return new CertificateOperations(controller, follow, { ...realPorts(host), ...host, secrets });
  });
  ingressCertificateMetrics(metrics, async () =>
    isRunning() ? (await commands.local())?.list() : undefined,
  );
  return serveRoutes(certificateRoutes, {
    leader: commands,
    thumbprint: () => thumbprintIn(view.registry.records),
  });
}

export function ingressCertificateMetrics(
  registry: MetricRegistry,
  list: () => Promise<CertificateView[] | undefined>,
): void {
  let used: CertificateView[] | undefined;
  registry.beforeScrape(async () => {
    used = (await list())?.filter(({ state }) => state !== "unused");
  });
  registry.gauge(
    "argosy_ingress_certificates_failing",
    "Certificates of the ingress that cannot be obtained or renewed.",
    () => (used ? [{ labels: {}, value: used.filter(({ error }) => error !== null).length }] : []),
  );
  registry.gauge(
    "argosy_ingress_certificate_expiry_timestamp_seconds",
    "Expiry of a certificate that the ingress presents (the 100 that expire first).",
    () =>
      (used ?? [])
        .flatMap(({ names, source, expiresAt }) =>
          expiresAt === null ? [] : [{ labels: { name: names[0]!, source }, value: expiresAt / 1000 }],
        )
        .sort((a, b) => a.value - b.value)
        .slice(0, samplesMax),
  );
}
