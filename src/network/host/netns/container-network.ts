/**
 * Attaches containers to the bridge of their network and takes them off again: the work of the standard plugins bridge and host-local in one
 * go (flannel.md 6.3). Synchronous: it runs on a thread of its own (thread.ts), or in a process that does nothing else.
 */
import { randomBytes } from "node:crypto";
import { errno } from "../../../host/errno.ts";
import { prefixParts } from "../../core/address.ts";
import { AddressRange } from "../../core/cni/address-range.ts";
import type { BridgeNetwork } from "../../core/cni/bridge-network.ts";
import type { Attachment } from "../../core/cni/call.ts";
import { cniError } from "../../core/cni/errors.ts";
import type { AddResult, ResultInterface } from "../../core/cni/result.ts";
import { isRefusal, unlessRefused } from "../netlink/rtnetlink.ts";
import { AddressFiles } from "./address-files.ts";
import { ensureBridge, missingGateways } from "./bridge.ts";
import { connectPort } from "./bridge-ports.ts";
import type { NamespaceCalls } from "./calls.ts";
import { configureInterface, defaultRoutes, type GivenAddress, routesOf } from "./container-interface.ts";
import type { ContainerLink } from "./container-link.ts";
import { forgetFlows } from "./flows.ts";
import { fixedLinkName } from "./link-name.ts";
import { Links } from "./links.ts";
import type { Namespace, Namespaces } from "./namespaces.ts";
import { connectRouted, neighbourRoutes } from "./routed-link.ts";
import { setNetSysctl } from "./sysctl.ts";

/** One interface of one container. */
export interface Place {
  readonly attachment: Attachment;
  readonly netns: string | null;
  /** A process that sees the path of the namespace, if this one may not. */
  readonly viaPid: number | null;
}

const nameTriesMax = 10;
/** The kernel says that a new pair carries within a millisecond, or a second if it is busy. */
const carrierTimeoutMs = 3_000;
const carrierPauseMs = 1;

export class ContainerNetwork {
  readonly #calls: NamespaceCalls;
  readonly #namespaces: Namespaces;
  readonly #host: Links;

  /** Throws netlink.unavailable. */
  constructor(modules: { calls: NamespaceCalls; namespaces: Namespaces }) {
    this.#calls = modules.calls;
    this.#namespaces = modules.namespaces;
    this.#host = new Links(modules.calls);
  }

  /** The kernel's end of a thread does not close what system calls have opened. */
  close(): void {
    this.#host.close();
  }

  /** ADD. What failed leaves nothing behind but the bridge. Throws CniError, NetlinkError. */
  attach(place: Place, network: BridgeNetwork): AddResult {
    return this.#inside(place, (namespace, inside) => {
      const { ifname } = place.attachment;
      // The previous namespace may still exist, and must not answer for the address.
      const fixedName = network.reattaches ? fixedLinkName(place.attachment.containerId) : null;
      if (fixedName) {
        deleteOnce(this.#host, this.#host.find(fixedName));
        deleteOnce(inside, inside.find(ifname));
      } else if (inside.find(ifname))
        throw cniError("generic", `interface ${ifname} already exists in the container`);
      const ranges = network.subnets.map((subnet) => new AddressRange(subnet));
      const files = this.#files(network);
      const given = network.reattaches
        ? files.renew(place.attachment, ranges)
        : files.reserve(place.attachment, ranges, network.requested);
      const addresses = ranges.map(({ subnet, gateway }, at): GivenAddress => {
        return { address: `${given[at]}/${prefixParts(subnet)!.length}`, gateway };
      });
      let outer: ContainerLink | null = null;
      try {
        const bridge = ensureBridge(this.#host, network, (subnet) => files.isInUse(subnet));
        outer = this.#pair(ifname, namespace, network, fixedName);
        if (network.isRouted) connectRouted(this.#host, outer, addresses);
        else connectPort(this.#host, outer, bridge, network);
        const routes = [
          ...(network.isRouted ? neighbourRoutes(addresses) : []),
          ...routesOf(network, addresses),
        ];
        const inner = this.#namespaces.within(namespace, () =>
          configureInterface(inside, ifname, addresses, routes),
        );
        this.#awaitCarrier(outer);
        // Its own MAC once more, which the kernel announces: what it said when the link came up was lost, for the bridge did not listen yet.
        inside.setUp(inner, { mac: inner.mac });
        // The kernel gives a bridge the MTU of its ports.
        const joined = this.#host.byIndex(bridge.index) ?? bridge;
        return {
          interfaces: [shown(joined), shown(outer), { ...shown(inner), sandbox: namespace.path }],
          addresses,
          routes: [...network.routes, ...defaultRoutes(network, addresses)],
          dns: network.dns,
        };
      } catch (error) {
        deleteOnce(this.#host, outer);
        files.release(place.attachment);
        throw error;
      }
    });
  }

  /** DEL: whatever is there goes; what is gone already is fine. `addressDirectory` is where the network's addresses are. */
  detach(place: Place, addressDirectory: string): void {
    const namespace = place.netns === null ? null : this.#namespaces.open(place.netns, place.viaPid);
    if (namespace) {
      this.#linksOf(namespace, (inside) => deleteOnce(inside, inside.find(place.attachment.ifname)));
    }
    new AddressFiles(addressDirectory, this.#calls).release(place.attachment);
  }

  /** CHECK: what differs from the result of ADD, in words; empty if all is well. */
  check(
    place: Place,
    network: BridgeNetwork,
    expected: { mac: string | null; addresses: string[] },
  ): string[] {
    return this.#inside(place, (_namespace, inside) => {
      const { ifname } = place.attachment;
      const link = inside.find(ifname);
      if (!link) return [`the container has no interface ${ifname}`];
      const present = inside.addresses(link.index);
      const outer = this.#host.byIndex(link.peer);
      const bridge = this.#host.find(network.bridge);
      return [
        ...(link.up ? [] : [`${ifname} is down`]),
        ...(expected.mac === null || expected.mac === link.mac
          ? []
          : [`${ifname} has unexpected MAC address ${link.mac}`]),
        ...expected.addresses
          .filter((address) => !present.includes(address))
          .map((address) => `${address} is missing on ${ifname}`),
        ...(bridge ? [] : [`bridge ${network.bridge} not found`]),
        ...(bridge && outer?.master !== bridge.index
          ? [`${ifname} is not connected to ${network.bridge}`]
          : []),
        ...missingGateways(this.#host, network).map(
          (address) => `gateway ${address} is missing on ${network.bridge}`,
        ),
      ];
    });
  }

  /** GC: addresses of containers that are no more. Their interfaces went with them. */
  collect(addressDirectory: string, valid: readonly Attachment[]): void {
    new AddressFiles(addressDirectory, this.#calls).retain(valid);
  }

  /** What the standard plugin loopback does: the kernel gives lo its addresses when it comes up. */
  raiseLoopback(place: Place): AddResult {
    return this.#inside(place, (namespace, inside) => {
      const lo = inside.find("lo")!;
      if (!lo.up) inside.setUp(lo);
      return {
        interfaces: [{ ...shown(lo), sandbox: namespace.path }],
        addresses: inside.addresses(lo.index).map((address) => ({ address, gateway: null })),
        routes: [],
        dns: {},
      };
    });
  }

  /** For ports whose meaning has changed (flows.ts). */
  forgetFlows(ports: readonly number[]): void {
    forgetFlows(this.#calls, ports);
  }

  #files(network: BridgeNetwork): AddressFiles {
    return new AddressFiles(network.addressDirectory, this.#calls);
  }

  #inside<Result>(place: Place, work: (namespace: Namespace, inside: Links) => Result): Result {
    const namespace = place.netns === null ? null : this.#namespaces.open(place.netns, place.viaPid);
    if (!namespace)
      throw cniError("unknownContainer", `no container network namespace found at ${place.netns}`);
    return this.#linksOf(namespace, (inside) => work(namespace, inside));
  }

  /** The socket is opened inside and stays there, so the thread is back before the work begins. Closes the namespace. */
  #linksOf<Result>(namespace: Namespace, work: (inside: Links) => Result): Result {
    try {
      const inside = this.#namespaces.within(namespace, () => new Links(this.#calls));
      try {
        return work(inside);
      } finally {
        inside.close();
      }
    } finally {
      this.#namespaces.close(namespace);
    }
  }

  /** The host's end of a new pair, under a name that is free. */
  #pair(
    ifname: string,
    { fd }: Namespace,
    { mtu, mac }: BridgeNetwork,
    fixedName: string | null,
  ): ContainerLink {
    for (let attempt = 1; ; attempt++) {
      const name = fixedName ?? `veth${randomBytes(4).toString("hex")}`;
      try {
        this.#host.createPair({ name, mtu, mac: null }, { name: ifname, mtu, mac }, fd);
        setNetSysctl(`ipv6/conf/${name}/accept_ra`, "0");
        return this.#host.find(name)!;
      } catch (error) {
        if (!isRefusal(error, errno.EEXIST) || attempt === nameTriesMax) throw error;
      }
    }
  }

  /** A container's first packet must not be lost. */
  #awaitCarrier(outer: ContainerLink): void {
    for (let waited = 0; !this.#host.byIndex(outer.index)?.carries; waited += carrierPauseMs) {
      if (waited >= carrierTimeoutMs)
        throw cniError("generic", `timed out waiting for ${outer.name} to come up`);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, carrierPauseMs);
    }
  }
}

function deleteOnce(links: Links, link: ContainerLink | null): void {
  if (link) unlessRefused([errno.ENODEV], () => links.deleteLink(link.index, link.name));
}

function shown({ name, mac, mtu }: ContainerLink): ResultInterface {
  return { name, mac, mtu, sandbox: null };
}
