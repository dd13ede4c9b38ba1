/** What the agent and the tunnel's thread say to each other. The thread says nothing: it counts, and it ends. */
import type { Ipv4, Prefix } from "../../core/ipv4.ts";
import type { TunnelCounters } from "../../core/udp-tunnel/counters.ts";
import type { SharedOffloads } from "../../core/udp-tunnel/offloads.ts";

/** What the thread begins with. The descriptors stay the agent's to close. */
export interface TunnelTask {
  readonly device: number;
  readonly socket: number;
  /** An eventfd: it wakes the thread when there is a message. */
  readonly bell: number;
  /** UDP port of all hosts. */
  readonly port: number;
  readonly counters: TunnelCounters;
  /** Null selects the one-packet path, whose device has no virtio headers. */
  readonly offloads: SharedOffloads | null;
}

/** Packets to `subnet` go to `host` from now on; null: nowhere. */
export interface RouteChange {
  readonly subnet: Prefix;
  readonly host: Ipv4 | null;
}

export type TunnelMessage = RouteChange | "end";
