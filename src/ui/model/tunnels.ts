/** Combines the leases, the periodic pings from the metrics, and the last check into one row per peer. */

import type { SubnetStatus } from "../../cluster/status/document.ts";
import type { PeerCheck } from "../../network/api/network.ts";
import { samplesOf } from "./metrics.ts";
import type { State } from "./states.ts";

export interface Tunnel {
  readonly name: string;
  readonly subnet: string;
  readonly state: State;
  readonly roundTripMs: number | null;
  readonly loss: number | null;
  readonly pathMtu: number | null;
  readonly advice: string | null;
}

/** `names` are the hosts' names by address. */
export function tunnelsOf(
  subnets: readonly SubnetStatus[],
  names: ReadonlyMap<string, string>,
  metrics: string,
  checks: readonly PeerCheck[],
): Tunnel[] {
  const bySubnet = (metric: string): Map<string | undefined, number> =>
    new Map(
      samplesOf(metrics, `argosy_network_peer_${metric}`).map(({ labels, value }) => [labels.subnet, value]),
    );
  const [up, seconds, losses] = [bySubnet("up"), bySubnet("last_round_trip_seconds"), bySubnet("loss_ratio")];
  return subnets
    .filter(({ self }) => !self)
    .map(({ subnet, publicIp }) => {
      const check = checks.find((each) => each.subnet === subnet);
      const roundTrip = seconds.get(subnet);
      const loss = losses.get(subnet) ?? null;
      return {
        name: names.get(publicIp) ?? publicIp,
        subnet,
        state: stateOf(up.get(subnet), loss, check),
        roundTripMs: roundTrip === undefined ? null : 1000 * roundTrip,
        loss,
        pathMtu: check?.pathMtu ?? null,
        advice: check?.advice ?? null,
      };
    });
}

function stateOf(up: number | undefined, loss: number | null, check: PeerCheck | undefined): State {
  if (up === 0) return { label: "unreachable", tone: "bad" };
  if (check?.state === "mtu") return { label: "MTU too low", tone: "bad" };
  if (check?.state === "checksum") return { label: "corrupting", tone: "bad" };
  if (up === undefined) return { label: "not measured", tone: "idle" };
  return loss ? { label: "losing packets", tone: "warn" } : { label: "up", tone: "good" };
}
