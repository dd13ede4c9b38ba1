/** Connects the certificates of the ingress to the rest of the agent. Their code is loaded only once a route or a request needs it. */

import type { MetricRegistry } from "../../../host/metrics/metric-registry.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import type { AppsContext } from "../../replicas/runtime/open.ts";
import type { Secrets } from "../../replicas/secrets/shell/store.ts";
import { certificateRoutes } from "./api/routes.ts";
import { thumbprintIn } from "./core/served.ts";
import type { CertificateView } from "./core/views.ts";
import { leadCertificates } from "./shell/lead.ts";

const samplesMax = 100;

export function openCertificates(context: AppsContext & { readonly secrets: Secrets }): void {
  const { secrets, services, units, metrics, clock } = context;
  const host = { clock, logger: context.logger.child({ module: "certificates" }) };
  const leader = leadCertificates(services, async (controller) => {
    const { CertificateOperations, realPorts } = await import("./shell/open.ts");
    return new CertificateOperations(controller, {
      ...realPorts({ ...host, guard: context.guard }),
      ...host,
      secrets,
    });
  });
  ingressCertificateMetrics(metrics, async () =>
    leader.isOpen ? (await leader.local())?.list() : undefined,
  );
  context.serve(
    serveRoutes(certificateRoutes, { leader, thumbprint: () => thumbprintIn(units.view.registry.records) }),
  );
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
