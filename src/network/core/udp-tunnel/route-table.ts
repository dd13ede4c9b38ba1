/**
 * Which host a packet goes to. One table for each length of prefix that occurs, the longest asked first; all subnets of a
 * network have one length, so the answer costs one look however many peers there are.
 *
 *     10.5.1.0/24 -> 192.0.2.1, 10.5.2.0/24 -> 192.0.2.2, 10.5.64.0/18 -> 192.0.2.3
 *     10.5.2.7:   /24 of 10.5.2.0 -> 192.0.2.2
 *     10.5.70.7:  /24 of 10.5.70.0 has none, /18 of 10.5.64.0 -> 192.0.2.3
 */
import type { Ipv4, Prefix } from "../ipv4.ts";

/** `find` gives this for "nobody"; it is the address of no host. */
export const noHost = 0;

/** Subnets of one length. Addresses are signed numbers inside: V8 keeps those without allocating, which counts for every packet. */
interface Level {
  readonly length: number;
  readonly mask: number;
  readonly hosts: Map<number, number>;
}

export class RouteTable {
  /** The longest first; none is empty. */
  #levels: readonly Level[] = [];

  /** Packets to `subnet` go to `host` from now on. */
  set(subnet: Prefix, host: Ipv4): void {
    const level = this.#level(subnet.length) ?? this.#add(subnet.length);
    level.hosts.set(subnet.address & level.mask, host | 0);
  }

  delete(subnet: Prefix): void {
    const level = this.#level(subnet.length);
    level?.hosts.delete(subnet.address & level.mask);
    if (level?.hosts.size === 0) this.#levels = this.#levels.filter((other) => other !== level);
  }

  /** The host for `destination`, both as signed numbers; `noHost` if no subnet has it. */
  find(destination: number): number {
    const levels = this.#levels;
    for (let i = 0; i < levels.length; i++) {
      const { hosts, mask } = levels[i]!;
      const host = hosts.get(destination & mask);
      if (host !== undefined) return host;
    }
    return noHost;
  }

  #level(length: number): Level | undefined {
    return this.#levels.find((level) => level.length === length);
  }

  #add(length: number): Level {
    const level = { length, mask: length === 0 ? 0 : -1 << (32 - length), hosts: new Map<number, number>() };
    this.#levels = [...this.#levels, level].sort((one, other) => other.length - one.length);
    return level;
  }
}
