/** Opens this host's DNS server. */

import type { MetricRegistry } from "../../../host/metrics/metric-registry.ts";
import { optional, samples } from "../../../host/metrics/metric-text.ts";
import type { AppsContext } from "../../replicas/runtime/open.ts";
import { DnsOfAgent, type DnsSources } from "./shell/open.ts";

export function openDns(context: AppsContext & Pick<DnsSources, "balancer">): { dns: DnsOfAgent } {
  const { config, kv, directory, units, balancer, clock, logger } = context;
  const dns = new DnsOfAgent(
    {
      isEnabled: config.servesDns,
      startsForSkydns: config.servesSkydnsAlone,
      isSecured: context.security !== null,
      dataDir: config.dataDir,
      subnetFile: config.network.places[0].subnetFile,
    },
    { kv, clock, logger },
  );
  context.scope.defer(() => dns.close());
  context.runtime.dns.provide(dns);
  context.onOverlay((attacher, network) => dns.useOverlay({ attacher, directory, network, units, balancer }));
  dnsMetrics(context.metrics, dns);
  return { dns };
}

export function dnsMetrics(registry: MetricRegistry, dns: Pick<DnsOfAgent, "isUp" | "queries">): void {
  registry.gauge("argosy_dns_up", "Whether this host's DNS server is working.", () =>
    optional(dns.isUp === null ? null : Number(dns.isUp)),
  );
  registry.counter("argosy_dns_queries_total", "Queries to this host's DNS server, by outcome.", () =>
    samples("outcome", dns.queries),
  );
}
