/** The expiry times of an agent's certificates. The files are read at each scrape, because they are replaced while it runs. */

import type { MetricRegistry } from "../../host/metrics/metric-registry.ts";
import type { Sample } from "../../host/metrics/metric-text.ts";
import { type CertificateFile, readValidity, type Validity } from "../../host/tls/validity.ts";

export function certificateMetrics(registry: MetricRegistry, files: readonly CertificateFile[]): void {
  let samples: Sample[] = [];
  registry.beforeScrape(async () => {
    const reads = new Map<string, Promise<Validity | null>>();
    const each = files.map(async (file): Promise<Sample[]> => {
      const key = `${file.isCa} ${file.path}`;
      if (!reads.has(key))
        reads.set(
          key,
          readValidity(file).catch(() => null),
        );
      const validity = await reads.get(key);
      return validity ? [{ labels: { certificate: file.use }, value: validity.until / 1000 }] : [];
    });
    samples = (await Promise.all(each)).flat();
  });
  registry.gauge(
    "argosy_certificate_expiry_timestamp_seconds",
    "Expiry time of a certificate, in seconds since the Unix epoch.",
    () => samples,
  );
}
