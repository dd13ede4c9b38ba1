/** Chooses the address range of a new cluster's overlay. */
import { overlaps, type Prefix, parsePrefix } from "../../../../network/core/ipv4.ts";

/** 10.42, 10.43, 10.88, 10.89 and 10.96 are left out: k3s, podman and Kubernetes use them by default. */
const candidates: readonly Prefix[] = [
  ...Array.from({ length: 40 }, (_, at) => `10.${200 + at}.0.0/16`),
  ...Array.from({ length: 8 }, (_, at) => `172.${31 - at}.0.0/16`),
  "192.168.128.0/17",
].map((text) => parsePrefix(text)!);

/** The first route that overlaps the range. Default routes do not count, nor do the two halves that VPNs use in their place. */
export function collidingRoute(range: Prefix, routes: readonly Prefix[]): Prefix | undefined {
  return routes.find((route) => route.length > 1 && overlaps(route, range));
}

export function freeRange(routes: readonly Prefix[]): Prefix | undefined {
  return candidates.find((range) => collidingRoute(range, routes) === undefined);
}
