/** Which ports a host probes for a rollout, and which ones a replica listens on. */
import ipaddr from "ipaddr.js";
import { ofRollout, portsToReach } from "../../spec/route-check.ts";
import type { ClusterView } from "./volume-gate.ts";

const listenersMax = 8;
/** TCP_LISTEN in include/net/tcp_states.h. */
const listenState = "0A";

/** The ports are not in the unit, because a change of routes replaces no replica. `version` is that of the unit. */
export function probedPorts(
  { records }: ClusterView["registry"],
  service: string,
  version: number,
): number[] {
  const ports = ofRollout(records, service, (target, stable) =>
    (target.unitsOf ?? target.version) === version ? portsToReach(target, stable) : [],
  );
  return ports ?? [];
}

/** From the text of /proc/net/tcp and tcp6 (proc_net(5)). A loopback address is named, as in `127.0.0.1:3000`. */
export function listenersIn(table: string, only?: readonly number[]): string[] {
  const listeners = table.split("\n").flatMap((row) => {
    const [, local = "", , state] = row.trim().split(/\s+/);
    const [, hex, port] = /^([\dA-F]{8}|[\dA-F]{32}):([\dA-F]{4})$/.exec(local) ?? [];
    if (!hex || state !== listenState) return [];
    const number = Number.parseInt(port!, 16);
    if (only && !only.includes(number)) return [];
    // Each 32-bit word is little-endian.
    const words = hex.match(/.{8}/g)!.map((word) => word.match(/../g)!.reverse());
    const bytes = words.flat().map((byte) => Number.parseInt(byte, 16));
    const address = ipaddr.process(ipaddr.fromByteArray(bytes).toString());
    const host = address.kind() === "ipv6" ? `[${address}]` : `${address}`;
    return `${address.range() === "loopback" ? `${host}:` : ""}${number}`;
  });
  return [...new Set(listeners)].sort().slice(0, listenersMax);
}
