import type { Ipv6 } from "./ipv6.ts";
import type { SubnetRange } from "./subnet-range.ts";

/** The IPv6 side of a dual-stack network, with the same meaning as the fields of NetworkConfig. */
export type Ipv6Range = SubnetRange<Ipv6>;
