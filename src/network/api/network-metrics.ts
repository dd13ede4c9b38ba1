/**
 * The overlay in numbers. Peers are pinged when somebody asks for the metrics, and not otherwise; what is shown is the round before. In a large
 * cluster each host would have a series for each other one, so only so many are named, those that do not answer first.
 */
import { exponentialBounds, type Histogram } from "../../host/metrics/histogram.ts";
import type { MetricRegistry } from "../../host/metrics/metric-registry.ts";
import { type Sample, samples } from "../../host/metrics/metric-text.ts";

/** What the last round found out about a peer. */
export interface PeerPulse {
  readonly subnet: string;
  readonly publicIp: string;
  /** Null: it did not answer. */
  readonly roundTripMs: number | null;
  /** The share of the recent pings that were lost. */
  readonly loss?: number;
}

export interface OverlayFacts {
  /** Whether this host has a subnet and all that belongs to it; null where there is to be no overlay. */
  isWell(): boolean | null;
  pulses(): readonly PeerPulse[];
  /** Begins another round, unless one is under way or just over. */
  refresh(): void;
}

/** Peers with a series of their own. */
export const namedPeersMax = 100;

/** Registers them; `facts` is null until there is a network. Returns where round trips are observed, in seconds. */
export function networkMetrics(registry: MetricRegistry, facts: () => OverlayFacts | null): Histogram {
  registry.beforeScrape(async () => facts()?.refresh());
  const pulses = (): readonly PeerPulse[] => facts()?.pulses() ?? [];
  const named = (value: (pulse: PeerPulse) => number | null): Sample[] =>
    pulses()
      .toSorted((left, right) => Number(left.roundTripMs !== null) - Number(right.roundTripMs !== null))
      .slice(0, namedPeersMax)
      .flatMap((pulse) => {
        const found = value(pulse);
        const labels = { subnet: pulse.subnet, public_ip: pulse.publicIp };
        return found === null ? [] : [{ labels, value: found }];
      });
  registry.gauge("argosy_network_up", "Whether the overlay on this host is healthy.", () => {
    const isWell = facts()?.isWell() ?? null;
    return isWell === null ? [] : Number(isWell);
  });
  registry.gauge("argosy_network_peers", "Other overlay hosts, by whether they respond to pings.", () => {
    const answering = pulses().filter(({ roundTripMs }) => roundTripMs !== null).length;
    if (pulses().length === 0) return [];
    return samples("answers", { yes: answering, no: pulses().length - answering });
  });
  registry.gauge(
    "argosy_network_peer_up",
    "Whether a host responds to overlay pings (up to 100 hosts).",
    () => named(({ roundTripMs }) => Number(roundTripMs !== null)),
  );
  registry.gauge(
    "argosy_network_peer_last_round_trip_seconds",
    "Last overlay round-trip time to a host (up to 100 hosts).",
    () => named(({ roundTripMs }) => roundTripMs && roundTripMs / 1000),
  );
  registry.gauge(
    "argosy_network_peer_loss_ratio",
    "Share of the last 20 overlay pings to a host that were lost (up to 100 hosts).",
    () => named(({ loss }) => loss ?? null),
  );
  return registry.histogram(
    "argosy_network_peer_round_trip_seconds",
    "Overlay round-trip time to all other hosts.",
    exponentialBounds(0.0001, 2, 14),
  );
}
