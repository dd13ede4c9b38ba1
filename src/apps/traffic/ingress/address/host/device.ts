/**
 * The ingress address in the kernel. It is a /32, so it adds no route and is never the source for a neighbour or a gateway. Outside the
 * host's subnets it goes on the loopback device with host scope, which the kernel does not choose as a source either.
 */
import ipaddr from "ipaddr.js";
import type { Clock } from "../../../../../base/ports.ts";
import { sleep } from "../../../../../base/sleep.ts";
import { ingressLabel } from "../../../../../host/primary-address.ts";
import { baseOf, hostPrefix, isWithin } from "../../../../../network/core/address.ts";
import {
  addressType,
  encodeLabelledAddress,
  type LinkAddress,
} from "../../../../../network/host/netlink/address.ts";
import { flag } from "../../../../../network/host/netlink/message.ts";
import { RequestSocket } from "../../../../../network/host/netlink/request-socket.ts";
import { addressTable, linkTable } from "../../../../../network/host/netlink/tables.ts";
import type { ContainerLink } from "../../../../../network/host/netns/container-link.ts";
import { Links } from "../../../../../network/host/netns/links.ts";
import { openProbeCalls, type ProbeCalls } from "../../../../../network/host/probe/calls.ts";
import type { AddressCheck } from "../../core/views.ts";
import type { ArpSender } from "../core/arp.ts";
import type { AddressDevice } from "../shell/host-address.ts";
import { ArpSocket } from "./arp-socket.ts";

const loopback = { index: 1, scope: 254 } as const;
const probes = { count: 3, gapMs: 250 } as const;

export class KernelAddress implements AddressDevice {
  readonly #calls: ProbeCalls;
  readonly #netlink: RequestSocket;
  readonly #links: Links;
  #arp: ArpSocket | null = null;
  /** The interface and the address that the socket is for. */
  #arpKey = "";
  #listener: Parameters<AddressDevice["onRival"]>[0] = () => {};

  constructor(calls: ProbeCalls) {
    this.#calls = calls;
    this.#netlink = new RequestSocket(calls);
    this.#links = new Links(calls);
  }

  /** Opens one for the duration of `work`. Rejects with AgentError. */
  static async use<Result>(work: (device: KernelAddress) => Result): Promise<Awaited<Result>> {
    const device = new KernelAddress(await openProbeCalls());
    try {
      return await work(device);
    } finally {
      device.close();
    }
  }

  held(): string | null {
    const entry = this.#addresses().find(({ isIngress }) => isIngress);
    return entry ? baseOf(entry.prefix) : null;
  }

  problemWith(address: string, isRouted: boolean): string | null {
    const { link, isOwn } = this.#locate(address);
    if (isOwn) return `${address} is in its own network configuration`;
    if (!link) return isRouted ? null : `it has no Ethernet interface in the subnet of ${address}`;
    return link.carries ? null : `its interface ${link.name} is down`;
  }

  hold(address: string, lifetimeMs: number): void {
    const { link } = this.#locate(address);
    const { index, scope } = link ? { index: link.index, scope: 0 } : loopback;
    const prefix = hostPrefix(address);
    this.#removeExcept((entry) => entry.index === index && entry.prefix === prefix);
    const key = `${index} ${link?.mac} ${address}`;
    if (key !== this.#arpKey) this.#closeArp();
    this.#arpKey = key;
    if (link) this.#arp ??= this.#listen(link, [address], (sender) => this.#listener(sender, link.mac));
    this.#netlink.change({
      operation: `add address ${prefix}`,
      type: addressType.NEW,
      flags: flag.CREATE | flag.REPLACE,
      parts: encodeLabelledAddress({ index, prefix, scope }, ingressLabel, lifetimeMs / 1000),
    });
  }

  release(): void {
    this.#removeExcept(() => false);
    this.#closeArp();
  }

  announce(address: string, term: number): void {
    this.#arp?.announce(address, term);
  }

  probe(address: string): void {
    this.#arp?.probe(address);
  }

  onRival(listener: (sender: ArpSender, ownMac: string) => void): void {
    this.#listener = listener;
  }

  /** Looks for a reason not to use a new address. */
  async check(address: string, clock: Clock): Promise<AddressCheck> {
    const { link, subnet, isOwn } = this.#locate(address);
    if (isOwn) return { isInSubnet: true, problem: "is in use by a host of the cluster" };
    if (!link?.carries || !subnet) return { isInSubnet: false, problem: null };
    const ends = [ipaddr.IPv4.networkAddressFromCIDR(subnet), ipaddr.IPv4.broadcastAddressFromCIDR(subnet)];
    if (ends.map(String).includes(address))
      return { isInSubnet: true, problem: "is the network or broadcast address of its subnet" };
    const own = baseOf(subnet);
    const users = new Map<string, string>();
    const socket = this.#listen(link, [address, own], (sender) => users.set(sender.address, sender.mac));
    for (let count = 0; count < probes.count; count++) {
      socket.probe(address);
      socket.probe(own);
      await sleep(clock, probes.gapMs);
    }
    socket.close();
    // A router that responds even for this host's address does so for every address.
    const isUsed = users.has(address) && users.get(address) !== users.get(own);
    return {
      isInSubnet: true,
      problem: isUsed ? `is in use by the machine with the MAC address ${users.get(address)}` : null,
    };
  }

  /** The address stays. */
  close(): void {
    this.#closeArp();
    this.#netlink.close();
    this.#links.close();
  }

  /** Linux responds on every interface for all of its addresses, so this host's other interfaces are no rivals. */
  #listen(
    link: ContainerLink,
    addresses: readonly string[],
    received: (sender: ArpSender) => void,
  ): ArpSocket {
    const own = new Set<string | null>(
      this.#netlink.dump(linkTable.request, linkTable.read).map(({ mac }) => mac),
    );
    return new ArpSocket(link, this.#calls, (sender) => {
      if (addresses.includes(sender.address) && !own.has(sender.mac)) received(sender);
    });
  }

  #locate(address: string): { link: ContainerLink | null; subnet: string | undefined; isOwn: boolean } {
    const entries = this.#addresses().filter(
      ({ isIngress, prefix }) => !isIngress && isWithin(address, prefix),
    );
    const link = entries[0] && this.#links.byIndex(entries[0].index);
    return {
      link: link && /^(?!(00:?){6})(\w\w:){5}\w\w$/.test(link.mac) ? link : null,
      subnet: entries[0]?.prefix,
      isOwn: entries.some(({ prefix }) => baseOf(prefix) === address),
    };
  }

  #closeArp(): void {
    this.#arp?.close();
    this.#arp = null;
  }

  #removeExcept(isKept: (entry: LinkAddress) => boolean): void {
    for (const entry of this.#addresses())
      if (entry.isIngress && !isKept(entry)) this.#links.deleteAddress(entry.index, entry.prefix);
  }

  #addresses(): LinkAddress[] {
    const { request, read } = addressTable(0);
    return this.#netlink.dump(request, read);
  }
}
