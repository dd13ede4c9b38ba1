/** The tunnels that this process has open, by the names of their devices: what the kernel does not know of a TUN device. */
import type { Logger } from "../../../base/ports.ts";
import type { TunDevice } from "../../core/kernel-state.ts";
import type { TunnelStatistics } from "../../core/udp-tunnel/counters.ts";
import type { Offload } from "../../core/udp-tunnel/offloads.ts";
import type { Libc } from "../netlink/libc.ts";
import { TunnelError } from "./errors.ts";
import { Tunnel } from "./tunnel.ts";

export class Tunnels {
  readonly #offloads: readonly Offload[];
  readonly #modules: { readonly libc: Libc; readonly logger: Logger };
  readonly #open = new Map<string, Tunnel>();
  /** Of those that are being closed. */
  readonly #closing = new Set<Promise<void>>();

  constructor(offloads: readonly Offload[], modules: { readonly libc: Libc; readonly logger: Logger }) {
    this.#offloads = offloads;
    this.#modules = modules;
  }

  /** In place of one under this name, whose device is gone. Throws TunError and TunnelError. */
  open(device: TunDevice): void {
    this.close(device.name);
    this.#refuseSharedPort(device);
    const tunnel = new Tunnel(device, this.#offloads, this.#modules);
    this.#open.set(device.name, tunnel);
    void tunnel.ended().then((failure) => {
      if (this.#open.get(device.name) === tunnel) this.#open.delete(device.name);
      if (failure !== null)
        this.#modules.logger.warn({ problem: failure }, "tunnel thread failed; its device was removed");
    });
  }

  get(name: string): Tunnel | undefined {
    return this.#open.get(name);
  }

  /** What no tunnel has is as good as closed. */
  close(name: string): void {
    const tunnel = this.#open.get(name);
    if (!tunnel) return;
    this.#open.delete(name);
    const closing = tunnel.close().finally(() => this.#closing.delete(closing));
    this.#closing.add(closing);
  }

  /** What each counts, by its device. */
  statistics(): ReadonlyMap<string, TunnelStatistics> {
    return new Map([...this.#open].map(([name, tunnel]) => [name, tunnel.statistics]));
  }

  /** Closes all, and resolves when none has a thread, a device or a port any more. */
  async closeAll(): Promise<void> {
    for (const name of [...this.#open.keys()]) this.close(name);
    await Promise.all(this.#closing);
  }

  /** The kernel would give the port to both, and all packets to one (socket.ts). */
  #refuseSharedPort({ local: address, port }: TunDevice): void {
    for (const { device } of this.#open.values()) {
      if (device.port !== port || device.local !== address) continue;
      throw new TunnelError(
        `${device.name} already uses UDP port ${port}; use a different port for each network`,
        {
          code: "tunnel.address",
          address,
          port,
          errno: 0,
        },
      );
    }
  }
}
