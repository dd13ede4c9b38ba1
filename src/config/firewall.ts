/** The flags of `agent run` that concern the firewall. They have flannel's names where flannel has them (flannel.md 5). */
import { type FirewallOptions, firewallDefaults } from "../network/core/firewall/rules.ts";
import { boolean, type RunFlags } from "./config.ts";

/** Throws ConfigError. */
export function parseFirewall(flags: RunFlags): FirewallOptions {
  const { masquerade, randomPorts, forward, forwarding, deadEnds } = firewallDefaults;
  return {
    masquerade: boolean(flags, "ip-masq", masquerade),
    randomPorts: !boolean(flags, "ip-masq-fully-random-disable", !randomPorts),
    forward: boolean(flags, "iptables-forward-rules", forward),
    forwarding: boolean(flags, "ip-forward", forwarding),
    deadEnds: boolean(flags, "ip-blackhole-route", deadEnds),
  };
}
