/** Finds this host's connections to replicas in conntrack. */

import { AgentError } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports.ts";
import { runSliced } from "../../../../base/time-slice.ts";
import { isWithin } from "../../../../network/core/address.ts";
import { openLibc } from "../../../../network/host/netlink/libc.ts";
import type { Flow } from "../../balancer/core/stale-flows.ts";
import { connectedTargets } from "../../balancer/shell/conntrack.ts";

const sliceMs = 2;

/**
 * Those of the addresses that have a connection through this host's balancer, or from one of its containers. The proxy and the health
 * checks connect from the gateway without a translation. If conntrack cannot be read, all count as connected.
 */
export async function connectedAmong(
  addresses: ReadonlySet<string>,
  host: { readonly subnet: string; readonly gateway: string } | null,
  clock: Clock,
): Promise<string[]> {
  if (!host || addresses.size === 0) return [];
  const isClient = ({ plainSource }: Flow): boolean =>
    plainSource === undefined || (plainSource !== host.gateway && isWithin(plainSource, host.subnet));
  try {
    const scan = connectedTargets(
      await openLibc(),
      (flow) => addresses.has(flow.targetAddress) && isClient(flow),
    );
    return [...new Set(await runSliced(scan, sliceMs, clock))];
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    return [...addresses];
  }
}
