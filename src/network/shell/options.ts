/** The settings of the overlay network. agent/config/network.ts derives them from flags. */

import type { AddressText, PerFamily } from "../core/address.ts";
import type { FirewallOptions } from "../core/firewall/rules.ts";
import type { ExternalChoice } from "../core/kernel-port.ts";
import type { Offload } from "../core/udp-tunnel/offloads.ts";

/** Where one network has its keys, and tells its subnet. */
export interface NetworkPlace {
  readonly name: string;
  readonly prefix: string;
  readonly subnetFile: string;
}

export interface NetworkFlags {
  readonly mode: "auto" | "off";
  /** True if a flag asks for an overlay, so that a host that cannot run one has a problem before one is configured. */
  readonly isRequested: boolean;
  /** At least one, also where the overlay is off: others' configuration can be read and written here all the same. */
  readonly places: readonly [NetworkPlace, ...NetworkPlace[]];
  readonly choice: ExternalChoice;
  readonly publicIps: PerFamily<AddressText | null>;
  /** How long before its end a lease is renewed. */
  readonly renewMarginMinutes: number;
  /** The offloads that the udp backend may use. With none, it moves one packet per system call. */
  readonly udpOffloads: readonly Offload[];
  readonly firewall: FirewallOptions;
}
