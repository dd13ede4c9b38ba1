import { assertNever } from "../../base/assert.ts";
import { AgentError } from "../../base/errors.ts";
import { type Problem, problemText } from "../../base/problem.ts";
import { errno } from "../../host/errno.ts";
import { baseOf } from "../core/address.ts";
import type { FailedChange } from "../core/kernel-port.ts";
import { type Change, type Device, type EntryChange, isOwnDevice, type Route } from "../core/kernel-state.ts";
import type { Hooks } from "./hooks.ts";
import { NetlinkError } from "./netlink/errors.ts";
import { protocolBoot, protocolOwn } from "./netlink/route.ts";
import { isRefusal, type Rtnetlink } from "./netlink/rtnetlink.ts";
import { setNetSysctl } from "./netns/sysctl.ts";
import type { Tunnels } from "./udp-tunnel/tunnels.ts";
import type { Wireguard } from "./wireguard/wireguard.ts";

/** What the kernel says of something that is not there. */
const gone = [errno.ENOENT, errno.ESRCH, errno.ENODEV, errno.EADDRNOTAVAIL];

export interface KernelDrivers {
  readonly tunnels: Tunnels;
  readonly wireguard: Wireguard;
  readonly hooks: Hooks;
}

export class KernelChanger {
  readonly #netlink: Rtnetlink;
  readonly #drivers: KernelDrivers;

  constructor(modules: KernelDrivers & { netlink: Rtnetlink }) {
    this.#netlink = modules.netlink;
    this.#drivers = modules;
  }

  /** Tries every change in order; returns those that were refused. */
  apply(changes: readonly Change[]): FailedChange[] {
    const failures: FailedChange[] = [];
    const indexes = new DeviceIndexes(this.#netlink);
    /** Devices that could not be made: all that follows on them would fail for the same reason. */
    const homeless = new Set<string>();
    for (const change of changes) {
      const device = deviceOf(change);
      if (device !== null && homeless.has(device)) continue;
      try {
        this.#change(indexes, change);
      } catch (error) {
        if (!(error instanceof AgentError)) throw error;
        if (!this.#isDone(change, error)) failures.push({ change, problem: problemOf(change, error) });
        if (change.type === "create-device") homeless.add(change.device.name);
      }
    }
    return failures;
  }

  /** Whether somebody else did it in the meantime. */
  #isDone(change: Change, error: AgentError): boolean {
    if (change.type.startsWith("delete-")) return isRefusal(error, ...gone);
    if (change.type !== "set-entry" || !isRefusal(error, errno.EEXIST)) return false;
    return change.list === "addresses" || (change.list === "routes" && this.#isThere(change.entry));
  }

  #isThere({ device, destination, gateway }: Route): boolean {
    try {
      const found = this.#netlink.routeTo(baseOf(destination));
      const link = device === null ? null : this.#netlink.link(device);
      return (
        found?.destination === destination &&
        found.gateway === gateway &&
        found.device === (link?.index ?? null)
      );
    } catch (error) {
      if (!(error instanceof NetlinkError)) throw error;
      return false;
    }
  }

  #change(indexes: DeviceIndexes, change: Change): void {
    const netlink = this.#netlink;
    switch (change.type) {
      case "create-device":
        this.#create(change.device);
        indexes.forget(change.device.name);
        return;
      case "delete-device":
        this.#delete(indexes.of(change.device), change.device);
        indexes.forget(change.device);
        return;
      case "set-device":
        netlink.setLink(indexes.of(change.device), change);
        if (change.publicKey) this.#drivers.wireguard.setKey(change.device, change.publicKey);
        return;
      case "set-entry":
      case "delete-entry":
        this.#changeEntry(indexes.of(change.entry.device), change);
        return;
      default:
        assertNever(change);
    }
  }

  #changeEntry(index: number, change: EntryChange): void {
    const netlink = this.#netlink;
    const set = change.type === "set-entry";
    switch (change.list) {
      case "addresses":
        if (set) netlink.addAddress(index, change.entry.prefix);
        else netlink.deleteAddress(index, change.entry.prefix);
        return;
      case "neighbours":
        if (set) netlink.setNeighbour(index, change.entry);
        else netlink.deleteNeighbour(index, change.entry);
        return;
      case "forwarding":
        if (set) netlink.setForwarding(index, change.entry);
        else netlink.deleteForwarding(index, change.entry);
        return;
      case "routes":
        if (set) netlink.addRoute(index, change.entry, protocolOn(change.entry.device));
        else netlink.deleteRoute(index, change.entry, protocolOn(change.entry.device));
        return;
      case "wireguardPeers":
        if (set) this.#drivers.wireguard.setPeer(change.entry);
        else this.#drivers.wireguard.deletePeer(change.entry);
        return;
      case "hooks":
        if (set) this.#drivers.hooks.set(change.entry);
        else this.#drivers.hooks.delete(change.entry);
        return;
      case "tunnelPeers":
        if (set) this.#drivers.tunnels.get(change.entry.device)?.setPeer(change.entry);
        else this.#drivers.tunnels.get(change.entry.device)?.deletePeer(change.entry);
        return;
      default:
        assertNever(change);
    }
  }

  #create(device: Device): void {
    const netlink = this.#netlink;
    if (device.kind === "tun") this.#drivers.tunnels.open(device);
    else this.#createByKernel(device);
    if (device.kind === "wireguard") this.#drivers.wireguard.setUp(device);
    quietIpv6(device.name);
    const mtu = device.kind === "tun" ? device.mtu : null;
    netlink.setLink(netlink.link(device.name)?.index ?? 0, { mac: null, mtu });
  }

  #createByKernel(device: Exclude<Device, { kind: "tun" }>): void {
    try {
      this.#netlink.createDevice(device);
    } catch (error) {
      if (!isRefusal(error, errno.EOPNOTSUPP)) throw error;
      throw new NetlinkError(problemText(missingKind(device.kind)), {
        code: "netlink.refused",
        errno: errno.EOPNOTSUPP,
        operation: `create ${device.name}`,
      });
    }
  }

  /** A TUN device that is not ours belongs to a living process, and stays: making ours will say so. */
  #delete(index: number, name: string): void {
    const isTun = this.#netlink.link(name)?.kind === "tun";
    if (isTun && !this.#drivers.tunnels.get(name)) return;
    this.#netlink.deleteLink(index, name);
    this.#drivers.tunnels.close(name);
  }
}

/** What to do where the kernel cannot make devices of a kind. */
export function missingKind(kind: Device["kind"]): Problem {
  const isWireGuard = kind === "wireguard";
  const alternative = isWireGuard ? "install a kernel built with CONFIG_WIREGUARD" : "choose another backend";
  return {
    problem: `the kernel does not support ${isWireGuard ? "WireGuard" : `${kind} devices`}`,
    advice: `load the module (modprobe ${kind}) or ${alternative}`,
  };
}

/** The kernel only says that something exists. */
function problemOf(change: Change, error: AgentError): string {
  if (change.type !== "set-entry" || change.list !== "routes" || !isRefusal(error, errno.EEXIST))
    return error.message;
  const { destination } = change.entry;
  return `a conflicting route to ${destination} already exists; inspect it with \`ip route show ${destination}\` and delete it if it is unused`;
}

/** On our own devices routes look as flannel's do; elsewhere only a number of our own says whose they are. */
function protocolOn(device: string | null): number {
  return device !== null && isOwnDevice(device) ? protocolBoot : protocolOwn;
}

/** Looks each device's index up once. */
class DeviceIndexes {
  readonly #netlink: Rtnetlink;
  readonly #known = new Map<string, number>();

  constructor(netlink: Rtnetlink) {
    this.#netlink = netlink;
  }

  /** 0 for what needs no device. Throws netlink.refused if there is none of that name: to the kernel a route over link 0 is one over any. */
  of(device: string | null): number {
    if (device === null) return 0;
    const known = this.#known.get(device) ?? this.#netlink.link(device)?.index;
    if (known === undefined)
      throw new NetlinkError(`device ${device} not found`, {
        code: "netlink.refused",
        errno: errno.ENODEV,
        operation: `look up ${device}`,
      });
    this.#known.set(device, known);
    return known;
  }

  forget(device: string): void {
    this.#known.delete(device);
  }
}

/** The device that a change needs; null for none, and for one that makes it. */
function deviceOf(change: Change): string | null {
  if (change.type === "create-device") return null;
  return "entry" in change ? change.entry.device : change.device;
}

/** No router advertisement may configure the overlay's device (flannel.md 4.1). A kernel without IPv6 has no such file. */
function quietIpv6(deviceName: string): void {
  setNetSysctl(`ipv6/conf/${deviceName}/accept_ra`, "0");
}
