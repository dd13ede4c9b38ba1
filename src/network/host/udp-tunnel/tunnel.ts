/**
 * The tunnel of the udp backend (flannel.md 4.3): its device, its socket, and the thread that moves packets between them. If the
 * thread ends, for whatever reason, the device goes too. So there is no half of a tunnel: who keeps the kernel's state sees a device
 * that is missing, and makes it again.
 */
import { closeSync } from "node:fs";
import { assert } from "../../../base/assert.ts";
import { errnoName } from "../../../host/errno.ts";
import type { AddressText, PrefixText } from "../../core/address.ts";
import { type Ipv4, type Prefix, parseIpv4, parsePrefix } from "../../core/ipv4.ts";
import type { TunDevice, TunnelPeer } from "../../core/kernel-state.ts";
import { newCounters, readCounters, type TunnelStatistics } from "../../core/udp-tunnel/counters.ts";
import {
  type Offload,
  type PacketPath,
  readOffloads,
  type SharedOffloads,
  shareOffloads,
} from "../../core/udp-tunnel/offloads.ts";
import type { Libc } from "../netlink/libc.ts";
import { enableTunOffloads, hasVirtioHeaders, openTun } from "../tun/tun-device.ts";
import { TunnelError } from "./errors.ts";
import { enableSocketOffloads, openTunnelSocket } from "./socket.ts";
import { TunnelThread } from "./thread.ts";

/** EFD_CLOEXEC | EFD_NONBLOCK */
const bellFlags = 0o2004000;

export class Tunnel {
  readonly device: TunDevice;
  readonly #counters = newCounters();
  readonly #peers = new Map<PrefixText, TunnelPeer>();
  readonly #offloads: SharedOffloads | null;
  readonly #thread: TunnelThread;

  /** Makes device and socket; packets move some milliseconds later. Throws TunError and TunnelError, and leaves nothing then. */
  constructor(device: TunDevice, wanted: readonly Offload[], modules: { readonly libc: Libc }) {
    const { libc } = modules;
    const { name, local, port } = device;
    const open: number[] = [];
    const keep = (descriptor: number): number => {
      open.push(descriptor);
      return descriptor;
    };
    const closeAll = (): void => {
      for (const descriptor of open) closeSync(descriptor);
    };
    this.device = device;
    try {
      const isBatched = wanted.length > 0 && hasVirtioHeaders(libc);
      const tun = keep(openTun(name, libc, { virtioHeaders: isBatched }));
      const socket = keep(openTunnelSocket({ address: local, port }, libc));
      this.#offloads = isBatched
        ? shareOffloads([
            ...enableTunOffloads(tun, wanted, libc),
            ...enableSocketOffloads(socket, wanted, libc),
          ])
        : null;
      const task = {
        device: tun,
        socket,
        bell: keep(openBell(libc)),
        port,
        counters: this.#counters,
        offloads: this.#offloads,
      };
      // Not before the thread has ended: the numbers of closed descriptors are soon somebody else's.
      this.#thread = new TunnelThread(task, closeAll);
    } catch (error) {
      closeAll();
      throw error;
    }
  }

  get peers(): readonly TunnelPeer[] {
    return [...this.#peers.values()];
  }

  get path(): PacketPath {
    return this.#offloads
      ? { mode: "batched", offloads: readOffloads(this.#offloads) }
      : { mode: "single", offloads: [] };
  }

  get statistics(): TunnelStatistics {
    return readCounters(this.#counters);
  }

  /** In place of what was said of this subnet before. */
  setPeer(peer: TunnelPeer): void {
    this.#peers.set(peer.subnet, peer);
    this.#thread.tell({ subnet: prefix(peer.subnet), host: ipv4(peer.address) });
  }

  deletePeer({ subnet }: TunnelPeer): void {
    this.#peers.delete(subnet);
    this.#thread.tell({ subnet: prefix(subnet), host: null });
  }

  /** Resolves when the tunnel has ended, by `close` or by itself, with why its thread failed, if it did. */
  ended(): Promise<string | null> {
    return this.#thread.whenEnded();
  }

  /** Ends the thread. The device goes, and with it its addresses and routes. */
  close(): Promise<void> {
    return this.#thread.end();
  }
}

function openBell(libc: Libc): number {
  const descriptor = libc.eventfd(0, bellFlags);
  if (descriptor >= 0) return descriptor;
  const text = `failed to create eventfd for the tunnel: ${errnoName(libc.errno())}`;
  throw new TunnelError(text, { code: "tunnel.thread" });
}

function ipv4(text: AddressText): Ipv4 {
  const address = parseIpv4(text);
  assert(address !== null, "the tunnel's addresses are IPv4");
  return address;
}

function prefix(text: PrefixText): Prefix {
  const parsed = parsePrefix(text);
  assert(parsed !== null, "the tunnel's subnets are IPv4");
  return parsed;
}
