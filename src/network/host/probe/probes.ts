/** All probes of this host behind one door: sockets are opened when first needed and shared. */
import type { Clock, Random } from "../../../base/ports.ts";
import { type TcpOutcome, tcpConnect } from "../../../host/tcp-connect.ts";
import { type AddressText, type Family, familyOf } from "../../core/address.ts";
import { openProbeCalls } from "./calls.ts";
import { switchOffloadOff } from "./checksum-offload.ts";
import { type EchoOutcome, EchoSocket } from "./echo-socket.ts";
import { synByHand } from "./tcp-syn.ts";

/** Throws ProbeError where the process may not probe. */
export interface Probes {
  /** One ping that makes a packet of `bytes`, which nobody may fragment. */
  echo(address: AddressText, bytes: number, timeoutMs: number): Promise<EchoOutcome>;
  /**
   * The same to an address behind `router`, a host on our link or tunnel: it counts as an answer, too, if that host has the packet and nobody the
   * address.
   */
  echoBehind(
    router: AddressText,
    address: AddressText,
    bytes: number,
    timeoutMs: number,
  ): Promise<EchoOutcome>;
  connect(address: AddressText, port: number, timeoutMs: number): Promise<TcpOutcome>;
  /** The first packet of a connection, padded to `bytes`, with a checksum that is complete when it leaves. */
  synByHand(address: AddressText, port: number, bytes: number, timeoutMs: number): Promise<EchoOutcome>;
  switchOffloadOff(device: string): void;
  close(): void;
}

const silent: EchoOutcome = { type: "silent" };

/** Throws netlink.unavailable if the addon for system calls does not load. */
export async function openProbes(modules: { clock: Clock; random: Random }): Promise<Probes> {
  const withCalls = { ...modules, calls: await openProbeCalls() };
  const sockets = new Map<string, EchoSocket>();
  let isOpen = true;
  /** Null once closed: of probes that run together one may fail, and the others would open sockets that nobody closes. */
  const socketOf = (family: Family, isNear: boolean): EchoSocket | null => {
    if (!isOpen) return null;
    const key = `${family} ${isNear}`;
    const socket = sockets.get(key) ?? new EchoSocket({ family, isNear }, withCalls);
    sockets.set(key, socket);
    return socket;
  };
  return {
    echo: async (address, bytes, timeoutMs) =>
      socketOf(familyOf(address), false)?.echo(address, bytes, timeoutMs) ?? silent,
    echoBehind: async (router, address, bytes, timeoutMs) =>
      socketOf(familyOf(address), true)?.echo(address, bytes, timeoutMs, router) ?? silent,
    connect: tcpConnect,
    synByHand: (address, port, bytes, timeoutMs) => synByHand({ address, port, bytes }, timeoutMs, withCalls),
    switchOffloadOff: (device) => switchOffloadOff(device, withCalls.calls),
    close() {
      isOpen = false;
      for (const socket of sockets.values()) socket.close();
      sockets.clear();
    },
  };
}
