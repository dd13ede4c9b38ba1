/**
 * The network core's KernelPort over netlink: reads our devices with everything on them, makes changes, and says when to look
 * again. Every call works with fresh dumps; nothing about the kernel is remembered between calls.
 */
import type { Clock } from "../../base/ports.ts";
import { problemText } from "../../base/problem.ts";
import { finish, type Steps } from "../../base/steps.ts";
import { errno } from "../../host/errno.ts";
import { type AddressText, isWithin } from "../core/address.ts";
import type {
  ExternalChoice,
  ExternalVerdict,
  FailedChange,
  KernelNews,
  KernelPort,
  TakenRoute,
} from "../core/kernel-port.ts";
import type {
  ActualDevice,
  ActualState,
  Change,
  Device,
  Territory,
  WireguardPeer,
} from "../core/kernel-state.ts";
import { KernelChanger, type KernelDrivers, missingKind } from "./change-kernel.ts";
import { findExternal } from "./external.ts";
import type { Libc } from "./netlink/libc.ts";
import type { LinkRoute } from "./netlink/route.ts";
import { isRefusal, Rtnetlink } from "./netlink/rtnetlink.ts";
import { readKernel } from "./read-kernel.ts";
import { missingTun } from "./tun/tun-device.ts";
import { watchKernel } from "./watch-kernel.ts";

export class NetlinkKernel implements KernelPort {
  readonly #modules: KernelDrivers & { libc: Libc; clock: Clock };
  readonly #netlink: Rtnetlink;
  readonly #changer: KernelChanger;

  /** Throws netlink.unavailable. */
  constructor(modules: KernelDrivers & { libc: Libc; clock: Clock }) {
    this.#modules = modules;
    this.#netlink = new Rtnetlink(modules);
    this.#changer = new KernelChanger({ ...modules, netlink: this.#netlink });
  }

  external(choice: ExternalChoice): ExternalVerdict {
    return finish(this.externalSteps(choice));
  }

  externalSteps(choice: ExternalChoice): Steps<ExternalVerdict> {
    const { reach } = choice;
    const reaching = reach === undefined ? null : (this.#wayTo(reach)?.device ?? null);
    return this.#apart((netlink) => findExternal(netlink, choice, reaching));
  }

  lacks(kind: Device["kind"]): string | null {
    if (kind === "tun") return missingTun();
    return this.#netlink.knowsKind(kind) ? null : problemText(missingKind(kind));
  }

  routeTo(address: AddressText): TakenRoute | null {
    const route = this.#wayTo(address);
    if (route === null) return null;
    const device = this.#netlink.links().find(({ index }) => index === route.device)?.name ?? null;
    return { destination: route.destination, device, gateway: route.gateway, local: route.kind === "local" };
  }

  /** Null where no packet would get through. */
  #wayTo(address: AddressText): LinkRoute | null {
    try {
      const route = this.#netlink.routeTo(address);
      return route?.kind === "blackhole" ? null : route;
    } catch (error) {
      if (isRefusal(error, errno.ENETUNREACH, errno.EHOSTUNREACH, errno.EINVAL, errno.EACCES)) return null;
      throw error;
    }
  }

  read(territory: Territory): ActualState {
    return finish(this.readSteps(territory));
  }

  *readSteps(territory: Territory): Steps<ActualState> {
    return this.#complete(yield* this.#apart((netlink) => readKernel(netlink, territory)), territory);
  }

  /** A table that is being read occupies its socket, and this work may be left in the middle. */
  *#apart<Result>(work: (netlink: Rtnetlink) => Steps<Result>): Steps<Result> {
    const netlink = new Rtnetlink(this.#modules);
    try {
      return yield* work(netlink);
    } finally {
      netlink.close();
    }
  }

  /** With what rtnetlink does not know: of tunnels, of WireGuard's devices, and the commands that have run. */
  #complete(state: ActualState, { networks }: Territory): ActualState {
    const wireguardPeers: WireguardPeer[] = [];
    const devices = state.devices.map((device): ActualDevice => {
      const tunnel = this.#modules.tunnels.get(device.name);
      if (tunnel) return { ...device, traits: { local: tunnel.device.local, port: tunnel.device.port } };
      if (device.kind !== "wireguard") return device;
      const { publicKey, port, peers } = this.#modules.wireguard.read(device.name);
      wireguardPeers.push(...peers);
      return { ...device, traits: { publicKey, port } };
    });
    const tunnelPeers = devices.flatMap(({ name }) => this.#modules.tunnels.get(name)?.peers ?? []);
    const hooks = this.#modules.hooks.list.filter(({ subnet }) =>
      networks.some((network) => isWithin(subnet, network)),
    );
    return { ...state, devices, tunnelPeers, wireguardPeers, hooks };
  }

  apply(changes: readonly Change[]): FailedChange[] {
    return this.#changer.apply(changes);
  }

  onChange(territory: Territory, changed: (news: KernelNews) => void): { close(): void } {
    return watchKernel(territory, changed, { ...this.#modules, netlink: this.#netlink });
  }

  async close(): Promise<void> {
    this.#netlink.close();
    this.#modules.wireguard.close();
    await Promise.all([this.#modules.tunnels.closeAll(), this.#modules.hooks.close()]);
  }
}
