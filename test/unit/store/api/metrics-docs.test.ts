/** docs/reference/metrics.md lists every metric of a server, and only those, in the words of /metrics. */
import { readFileSync } from "node:fs";
import { test } from "tap";
import { parse } from "yaml";
import { memoryMetrics } from "../../../../src/agent/memory.ts";
import { MetricsOfAgent } from "../../../../src/agent/metrics.ts";
import { backupMetrics } from "../../../../src/apps/data/backup/metrics.ts";
import { problemMetrics } from "../../../../src/apps/monitoring/alerts/metrics.ts";
import { usageMetrics } from "../../../../src/apps/monitoring/usage/metrics.ts";
import { workloadMetrics } from "../../../../src/apps/rollout/controller/metrics.ts";
import { ingressCertificateMetrics } from "../../../../src/apps/traffic/certificates/open.ts";
import { dnsMetrics } from "../../../../src/apps/traffic/dns/open.ts";
import { gateMetrics, routeMetrics } from "../../../../src/apps/traffic/ingress/metrics.ts";
import { silent } from "../../../../src/base/ports.ts";
import { Scope } from "../../../../src/base/scope.ts";
import { certificateMetrics } from "../../../../src/cluster/trust/certificate-metrics.ts";
import { systemClock } from "../../../../src/host/clock.ts";
import { MemoryGuard } from "../../../../src/host/memory-guard.ts";
import { grpcMetrics } from "../../../../src/store/api/ops/grpc-metrics.ts";
import { startCluster } from "../../../support/agents.ts";

const documented = /^\| `([a-z_]+)` \| (\w+) \| ([^|]*) \| (.+) \|$/gm;

test("docs/reference/metrics.md and the registry agree", async (t) => {
  const cluster = await startCluster(1);
  t.teardown(() => cluster.close());
  const scope = new Scope();
  t.teardown(() => scope.close());
  const metrics = new MetricsOfAgent({ scope, clock: systemClock });
  metrics.observe(cluster.agents[0]!.agent.server!);
  memoryMetrics(
    metrics.registry,
    new MemoryGuard({ limitBytes: undefined, requestBytesMax: 1 }, { clock: systemClock, logger: silent }),
  );
  grpcMetrics(metrics.registry, new Map(), { now: () => 0 });
  workloadMetrics(metrics.registry, {
    cluster: () => null,
    checks: { passed: 0, failed: 0 },
    clock: systemClock,
  });
  problemMetrics(metrics.registry, async () => undefined);
  dnsMetrics(metrics.registry, { isUp: true });
  backupMetrics(metrics.registry, async () => null);
  certificateMetrics(metrics.registry, []);
  ingressCertificateMetrics(metrics.registry, async () => []);
  routeMetrics(metrics.registry, async () => undefined);
  gateMetrics(metrics.registry);
  usageMetrics(metrics.registry, async () => null);

  const page = readFileSync(new URL("../../../../docs/reference/metrics.md", import.meta.url), "utf8");
  const rows = [...page.matchAll(documented)].map(([, name, type, , help]) => `${name} ${type}: ${help}`);
  const registered = metrics.registry.list().map(({ name, type, help }) => `${name} ${type}: ${help}`);
  t.same(rows.sort(), registered.sort());

  const alerts = parse(readFileSync(new URL("../../../../docs/alerts.yml", import.meta.url), "utf8"));
  const queried = alerts.groups
    .flatMap(({ rules }) => rules)
    // Without selectors, strings, ranges and label lists, a word is a function, an operator or a metric.
    .map(({ expr }) => expr.replaceAll(/\{.*?\}|\[.*?\]|".*?"|\b(by|without|ignoring|on) \(.*?\)/g, " "))
    .flatMap((expr) => expr.match(/\b[a-z]\w*\b(?!\s*\()/gi));
  const series = metrics.registry
    .list()
    .map(({ name, type }) => (type === "histogram" ? `${name}_bucket` : name));
  t.same(
    new Set(queried).difference(new Set(series)),
    new Set(["up"]),
    "docs/alerts.yml uses only metrics that exist",
  );

  // Every sample of the metrics that have one by now has the labels that the page names.
  const labelsOf = new Map([...page.matchAll(documented)].map(([, name, , labels]) => [name!, labels!]));
  for (const [, sample, labels = ""] of (await metrics.registry.renderInSlices(systemClock)).matchAll(
    /^([a-z_]+)(?:\{(.*)\})? /gm,
  )) {
    const name = labelsOf.has(sample!) ? sample! : sample!.replace(/_(bucket|sum|count)$/, "");
    const names = [...labels.matchAll(/(\w+)="/g)]
      .map(([, label]) => label!)
      .filter((label) => label !== "le");
    if ((labelsOf.get(name) ?? "").trim() !== names.join(", "))
      t.fail(`${name} has labels ${names.join(", ")}`);
  }
});
