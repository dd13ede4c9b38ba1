/** Counters of promotions of learners, at the leader (etcd.md section 16, row 21). */

import type { MetricRegistry } from "../../../host/metrics/metric-registry.ts";
import type { KvErrorCode } from "../../state/errors.ts";
import { statusTable } from "../../state/wire/status.ts";

/** Told how a request to promote a learner ended: null is well. */
export type PromotionObserver = (refusal: KvErrorCode | null) => void;

export function learnerMetrics(registry: MetricRegistry): PromotionObserver {
  let successes = 0;
  const failures = new Map<KvErrorCode, number>();
  const name = "etcd_server_learner_promote_";
  registry.counter(`${name}successes`, "Learners promoted by this leader.", () => successes);
  registry.counter(`${name}failures`, "Failed learner promotions on this leader, by reason.", () =>
    [...failures].map(([code, value]) => ({ labels: { Reason: statusTable[code].text ?? code }, value })),
  );
  return (refusal) => {
    if (refusal === null) successes++;
    else failures.set(refusal, (failures.get(refusal) ?? 0) + 1);
  };
}
