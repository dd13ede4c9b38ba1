/**
 * The network between the hosts of a lab: one bridge in a namespace of its own, one port per host. Cuts are rules of the
 * bridge's filter between two ports, so a cut loses frames silently, ARP too, as a broken switch does.
 */
import { must } from "./command.ts";

/** A host by its number, or the process at the uplink. */
export type Port = number | "up";
/** From one port to another; frames the other way are another way. */
export type Way = readonly [from: Port, to: Port];

/** Ends one fault, and leaves the others. */
export type Repair = () => Promise<void>;

function port(place: Port): string {
  return place === "up" ? "uplink" : `p${place}`;
}

/**
 * Addresses of a lab: hosts are at `<net>.1` and `fd79::1` and up, an uplink is `<net>.253`, the switch itself is `<net>.254` and
 * the default gateway.
 */
export class Switch {
  readonly #space: string;
  readonly net: string;
  #faults = 0;

  private constructor(space: string, net: string) {
    this.#space = space;
    this.net = net;
  }

  /** Makes the namespace `space` with its bridge. `net` is the first three numbers of a /24. */
  static async make(space: string, net: string): Promise<Switch> {
    await must(["ip", "netns", "add", space]);
    const made = new Switch(space, net);
    await made.#ip("link", "add", "br0", "type", "bridge");
    await made.#ip("addr", "add", `${net}.254/24`, "dev", "br0");
    await made.#ip("link", "set", "br0", "up");
    await made.#nft("add table bridge lab");
    return made;
  }

  #ip(...words: string[]): Promise<string> {
    return must(["ip", "-n", this.#space, ...words]);
  }

  #nft(command: string): Promise<string> {
    return must(["ip", "netns", "exec", this.#space, "nft", command]);
  }

  /** Plugs the namespaces of process `pid` in as host `number`: its eth0. The kernel removes the pair when they go. */
  async plug(number: number, pid: number): Promise<void> {
    const port = `p${number}`;
    // A host keeps its card over a reboot: with another address its neighbours would talk to the old one for seconds.
    const mac = `02:79:00:00:00:${number.toString(16).padStart(2, "0")}`;
    const card = ["name", "eth0", "address", mac, "netns", String(pid)];
    await this.#ip("link", "add", port, "type", "veth", "peer", ...card);
    await this.#ip("link", "set", port, "master", "br0", "up");
    const inside = (...words: string[]) => must(["nsenter", "-t", String(pid), "-n", "ip", ...words]);
    await inside("addr", "add", `${this.net}.${number}/24`, "dev", "eth0");
    await inside("addr", "add", `fd79::${number}/64`, "dev", "eth0", "nodad");
    await inside("link", "set", "eth0", "up");
    await inside("route", "add", "default", "via", `${this.net}.254`);
  }

  /** Adds a TAP device as a port, for a virtual machine. Returns the network namespace that has the device. */
  async addTap(name: string): Promise<string> {
    await this.#ip("tuntap", "add", name, "mode", "tap");
    await this.#ip("link", "set", name, "master", "br0", "up");
    return this.#space;
  }

  /** Takes the port out, if it is still there. */
  async unplug(number: number): Promise<void> {
    await this.#ip("link", "del", `p${number}`).catch(() => undefined);
  }

  /** The cable of one host: without it its eth0 has no carrier. */
  async cable(number: number, state: "up" | "down"): Promise<void> {
    await this.#ip("link", "set", `p${number}`, state);
  }

  /** The port silently drops larger frames; its host is not told. */
  async setMtu(number: number, bytes: number): Promise<void> {
    await this.#ip("link", "set", port(number), "mtu", String(bytes));
  }

  /** Makes the port split large packets and finish their checksums, as a real network card does. Needs ethtool. */
  async segment(number: number): Promise<void> {
    await must(["ip", "netns", "exec", this.#space, "ethtool", "-K", port(number), "tx", "off"]);
  }

  /** Drops the frames that go these ways and that the nft expression `match` selects. */
  async drop(ways: readonly Way[], match = ""): Promise<Repair> {
    const chain = `bridge lab fault${++this.#faults}`;
    const rules = ways.map(
      ([from, to]) => `add rule ${chain} iifname ${port(from)} oifname ${port(to)} ${match} drop`,
    );
    await this.#nft([`add chain ${chain} { type filter hook forward priority 0; }`, ...rules].join("; "));
    return async () => {
      await this.#nft(`flush chain ${chain}; delete chain ${chain}`);
    };
  }

  /** A port for the network namespace of process `pid`: `device` there, with address `<net>.253`. It goes with either namespace. */
  async uplink(pid: number, device: string): Promise<void> {
    await this.#ip("link", "add", port("up"), "type", "veth", "peer", "name", device, "netns", String(pid));
    await this.#ip("link", "set", port("up"), "master", "br0", "up");
    const inside = (...words: string[]) => must(["nsenter", "-t", String(pid), "-n", "ip", ...words]);
    await inside("addr", "add", `${this.net}.253/24`, "dev", device);
    await inside("link", "set", device, "up");
    await inside("link", "set", "lo", "up");
  }

  /** Undoes all cuts. */
  async heal(): Promise<void> {
    await this.#nft("flush table bridge lab");
  }
}
