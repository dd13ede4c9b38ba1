/** Notifications of the kernel, on a socket of their own that is read when the event loop says so. */

import { errno, errnoName } from "../../../host/errno.ts";
import { NetlinkError } from "./errors.ts";
import type { Libc } from "./libc.ts";
import { decodeMessages, type Message } from "./message.ts";
import {
  NETLINK_NETFILTER,
  NETLINK_ROUTE,
  openSocket,
  option,
  receiveBytes,
  SOL_NETLINK,
  setOption,
} from "./socket.ts";

/** Multicast groups of rtnetlink. */
const group = {
  LINK: 1,
  NEIGH: 3,
  IPV4_IFADDR: 5,
  IPV4_ROUTE: 7,
  IPV6_IFADDR: 9,
  IPV6_ROUTE: 11,
} as const;

/** What a socket listens to: a netlink protocol, and groups of it. */
export interface Subscription {
  readonly protocol: number;
  readonly groups: readonly number[];
}

/** Links, neighbours, addresses and routes. */
const networkNews: Subscription = { protocol: NETLINK_ROUTE, groups: Object.values(group) };
/** Switches of the IP stack, such as forwarding: RTNLGRP_IPV4_NETCONF and RTNLGRP_IPV6_NETCONF. */
export const switchNews: Subscription = { protocol: NETLINK_ROUTE, groups: [24, 25] };
/** Every change of nftables: NFNLGRP_NFTABLES. */
export const nftablesNews: Subscription = { protocol: NETLINK_NETFILTER, groups: [7] };

/**
 * Room for notifications that were not read yet: a thousand peers set up at once are three thousand, and the kernel counts a kilobyte for each. Taken
 * only when needed.
 */
const backlogBytes = 8 * 1024 * 1024;
const SOL_SOCKET = 1;
/** Beyond the host's usual limit; refused without CAP_NET_ADMIN, and then overruns come sooner. */
const SO_RCVBUFFORCE = 33;
/** Datagrams of notifications read in one turn of the loop; the rest waits for the next. */
const datagramsPerTurnMax = 64;

/** Who listens to notifications. */
export interface NotificationSink {
  notified(message: Message): void;
  /** The kernel dropped notifications: anything may have changed. */
  overrun(): void;
}

/** A socket for notifications. Throws netlink.unavailable. */
export class NotificationSocket {
  readonly #libc: Libc;
  readonly #fd: number;
  readonly #sink: NotificationSink;
  readonly #buffer = Buffer.allocUnsafeSlow(receiveBytes);
  #readable: { close(): void };
  #open = true;

  constructor(libc: Libc, sink: NotificationSink, subscription = networkNews) {
    this.#libc = libc;
    this.#sink = sink;
    this.#fd = openSocket(libc, subscription.protocol);
    for (const membership of subscription.groups) {
      if (setOption(libc, this.#fd, SOL_NETLINK, option.ADD_MEMBERSHIP, membership)) continue;
      const code = libc.errno();
      libc.close(this.#fd);
      throw new NetlinkError(`failed to subscribe to netlink notifications: ${errnoName(code)}`, {
        code: "netlink.unavailable",
        errno: code,
      });
    }
    setOption(libc, this.#fd, SOL_SOCKET, SO_RCVBUFFORCE, backlogBytes);
    this.#readable = libc.onReadable(this.#fd, () => this.#drain());
  }

  close(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#readable.close();
    this.#libc.close(this.#fd);
  }

  #drain(): void {
    for (let count = 0; this.#open && count < datagramsPerTurnMax; count++) {
      const length = this.#libc.recv(this.#fd, this.#buffer, receiveBytes, 0);
      if (length < 0) {
        const code = this.#libc.errno();
        if (code === errno.ENOBUFS) this.#overrun();
        else if (code !== errno.EINTR) return;
        continue;
      }
      for (const message of decodeMessages(this.#buffer.subarray(0, length))) this.#sink.notified(message);
    }
  }

  /** The error that says so has also ended the event loop's waiting for this socket (libuv stops at POLLERR). */
  #overrun(): void {
    this.#readable.close();
    this.#readable = this.#libc.onReadable(this.#fd, () => this.#drain());
    this.#sink.overrun();
  }
}
