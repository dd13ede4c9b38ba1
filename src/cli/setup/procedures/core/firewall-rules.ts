/** The traffic that a host of a secured cluster must accept, and the ufw and firewalld commands that allow it. */
import { ingressPorts } from "../../../../apps/spec/model/route.ts";
import { portsOf } from "../../../../cluster/trust/core/records.ts";
import type { NetworkConfig } from "../../../../network/core/config.ts";
import { formatPrefix } from "../../../../network/core/ipv4.ts";
import { formatPrefix6 } from "../../../../network/core/ipv6.ts";

export interface Traffic {
  /** Such as 2379/tcp. */
  readonly ports: readonly string[];
  /** The overlay's address ranges. */
  readonly ranges: readonly string[];
  readonly usesIpip: boolean;
  /** True if connections to containers can arrive with a source address outside the overlay. */
  readonly hasOutsideSources: boolean;
}

export type Firewall =
  | { readonly type: "ufw" }
  /** `zone` is that of the host's interface; null for the default zone. */
  | { readonly type: "firewalld"; readonly zone: string | null }
  | { readonly type: "custom"; readonly hook: "input" | "forward"; readonly chain: string };

export interface FirewallRules {
  readonly firewall: string;
  readonly commands: readonly (readonly string[])[];
  /** Changes that the operator has to make. */
  readonly manualSteps: readonly string[];
}

export function trafficOf(role: "server" | "worker", config: NetworkConfig | null): Traffic {
  const tcp = portsOf(role).map((port) => `${port}/tcp`);
  if (config === null) return { ports: tcp, ranges: [], usesIpip: false, hasOutsideSources: false };
  const { backend, network, ipv6, allowFrom } = config;
  const udp = tunnelPorts(config).map((port) => `${port}/udp`);
  const usesIpip = backend.type === "ipip";
  const isDirect = "directRouting" in backend ? backend.directRouting : udp.length === 0;
  return {
    ports: [...tcp, ...udp],
    ranges: [formatPrefix(network), ...(ipv6 ? [formatPrefix6(ipv6.network)] : [])],
    usesIpip,
    hasOutsideSources: isDirect || allowFrom !== undefined,
  };
}

/** The proxy listens on the host, so it is subject to input rules. */
export function withIngress(traffic: Traffic): Traffic {
  return { ...traffic, ports: [...traffic.ports, ...ingressPorts] };
}

export const ingressAdvice = `Routes also need ${ingressPorts.join(" and ")}; to open them, run agent net firewall --ingress --apply`;

function tunnelPorts({ backend, ipv6 }: NetworkConfig): number[] {
  if (backend.type === "vxlan") return [backend.port ?? 8472];
  if (backend.type === "udp") return [backend.port];
  if (backend.type !== "wireguard") return [];
  return ipv6 && backend.mode === "separate" ? [backend.port, backend.portV6] : [backend.port];
}

export function rulesFor(firewall: Firewall, traffic: Traffic): FirewallRules {
  if (firewall.type === "ufw") return ufwRules(traffic);
  if (firewall.type === "firewalld")
    return { firewall: "firewalld", commands: firewalldCommands(firewall.zone, traffic), manualSteps: [] };
  const allowed = describeTraffic(traffic)[firewall.hook];
  return { firewall: firewall.chain, commands: [], manualSteps: allowed ? [`allow ${allowed}`] : [] };
}

export function describeTraffic({ ports, ranges, usesIpip }: Traffic): Record<"input" | "forward", string> {
  const overlay = ranges.join(" and ");
  const input = [
    ...ports,
    usesIpip && "IP protocol 4",
    overlay && `DNS (UDP and TCP port 53) from ${overlay}`,
  ];
  return { input: input.filter(Boolean).join(", "), forward: overlay && `forwarding from and to ${overlay}` };
}

function ufwRules({ ports, ranges, usesIpip }: Traffic): FirewallRules {
  const rules = [
    ...ports.map((port) => ["allow", port]),
    ...ranges.flatMap((range) => [
      ["allow", "from", range, "to", range, "port", "53"],
      ["route", "allow", "from", range],
      ["route", "allow", "to", range],
    ]),
  ];
  // ufw's command line has no name for this protocol.
  const ipip = 'add "-A ufw-before-input -p 4 -j ACCEPT" to /etc/ufw/before.rules, and run ufw reload';
  return {
    firewall: "ufw",
    commands: rules.map((rule) => ["ufw", ...rule, "comment", "argosy"]),
    manualSteps: usesIpip ? [ipip] : [],
  };
}

/** A reload discards the operator's runtime rules, so it is used only for a policy, which cannot be created without one. */
function firewalldCommands(zone: string | null, traffic: Traffic): string[][] {
  const { ports, ranges, usesIpip, hasOutsideSources } = traffic;
  const inZone = zone === null ? [] : [`--zone=${zone}`];
  const changes = [[...inZone, ...ports.map((port) => `--add-port=${port}`)]];
  if (usesIpip) changes.push([...inZone, "--add-protocol=4"]);
  if (ranges.length > 0) changes.push(["--zone=trusted", ...ranges.map((range) => `--add-source=${range}`)]);
  const permanent = (words: readonly string[]): string[] => ["firewall-cmd", "--permanent", ...words];
  if (!hasOutsideSources) return changes.flatMap((words) => [["firewall-cmd", ...words], permanent(words)]);
  const accept = (range: string): string =>
    `--add-rich-rule=rule family=${range.includes(":") ? "ipv6" : "ipv4"} destination address=${range} accept`;
  const policy = ["--add-ingress-zone=ANY", "--add-egress-zone=ANY", ...ranges.map(accept)];
  changes.push(["--new-policy=argosy"], ...policy.map((word) => ["--policy=argosy", word]));
  return [...changes.map(permanent), ["firewall-cmd", "--reload"]];
}

/** The command as it is typed in a shell. */
export function commandLine(words: readonly string[]): string {
  return words
    .map((word) => (/^[\w=:./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`))
    .join(" ");
}
