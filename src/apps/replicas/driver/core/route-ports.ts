/** Which ports a host probes for a rollout, and which ones a replica listens on. */
import ipaddr from "ipaddr.js";
import { firstEphemeralPort } from "../../../spec/model/endpoints.ts";
import { ofRollout, portsToReach } from "../../../spec/model/route-check.ts";
import type { ClusterView } from "./volume-gate.ts";

const listenersMax = 8;
/** TCP_LISTEN in include/net/tcp_states.h. */
const listenState = "0A";
/** TCP_CLOSE, which is also the state of a UDP socket without a peer. */
const closedState = "07";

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

/** From the text of /proc/net/tcp and tcp6. A loopback address is named, as in `127.0.0.1:3000`. */
export function listenersIn(table: string, only?: readonly number[]): string[] {
  const listeners = socketsIn(table, listenState)
    .filter(({ port }) => only?.includes(port) ?? true)
    .map(({ loopback, port }) => (loopback ? `${loopback}:${port}` : `${port}`));
  return [...new Set(listeners)].sort().slice(0, listenersMax);
}

/** True if another replica could reach one of the sockets in these tables of /proc/net. */
export function hasServerSocket({ tcp, udp }: Readonly<Record<"tcp" | "udp", string>>): boolean {
  // A resolver's socket is not connected either, but it has an ephemeral port.
  const bound = socketsIn(udp, closedState).filter(({ port }) => port < firstEphemeralPort);
  return [...socketsIn(tcp, listenState), ...bound].some(({ loopback }) => !loopback);
}

/** See proc_net(5). `loopback` is the local address, if it is one. */
function socketsIn(table: string, wanted: string): { port: number; loopback: string | null }[] {
  return table.split("\n").flatMap((row) => {
    const [, local = "", , state] = row.trim().split(/\s+/);
    const [, hex, port] = /^([\dA-F]{8}|[\dA-F]{32}):([\dA-F]{4})$/.exec(local) ?? [];
    if (!hex || state !== wanted) return [];
    // Each 32-bit word is little-endian.
    const words = hex.match(/.{8}/g)!.map((word) => word.match(/../g)!.reverse());
    const bytes = words.flat().map((byte) => Number.parseInt(byte, 16));
    const address = ipaddr.process(ipaddr.fromByteArray(bytes).toString());
    const host = address.kind() === "ipv6" ? `[${address}]` : `${address}`;
    return { port: Number.parseInt(port!, 16), loopback: address.range() === "loopback" ? host : null };
  });
}
