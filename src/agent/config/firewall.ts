/** The flags of `agent run` that concern the firewall. They have flannel's names where flannel has them (flannel.md 5). */

import type { FirewallOptions } from "../../network/core/firewall/rules.ts";
import { type RunFlags, read } from "./flags.ts";

/** Throws ConfigError. */
export function parseFirewall(flags: RunFlags): FirewallOptions {
  return {
    masquerade: read(flags, "ip-masq"),
    randomPorts: !read(flags, "ip-masq-fully-random-disable"),
    forward: read(flags, "iptables-forward-rules"),
    forwarding: read(flags, "ip-forward"),
    deadEnds: read(flags, "ip-blackhole-route"),
  };
}
