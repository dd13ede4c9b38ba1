/** The kernel's notifications, gathered: a burst, as when a device goes, is told once. */
import { Instant } from "../../base/ids.ts";
import type { Clock, Timer } from "../../base/ports.ts";
import type { KernelNews } from "../core/kernel-port.ts";
import type { Territory } from "../core/kernel-state.ts";
import type { Libc } from "./netlink/libc.ts";
import { decodeLink, linkType } from "./netlink/link.ts";
import { NotificationSocket } from "./netlink/notification-socket.ts";
import type { Rtnetlink } from "./netlink/rtnetlink.ts";
import { allNews, newsOf } from "./news.ts";

/** A burst is one call this long after its first notification. */
const settleMs = 5;
/** Entries told one by one; of more than that only that something changed. */
const entriesMax = 100;

/** Calls back until closed. Throws NetlinkError. */
export function watchKernel(
  territory: Territory,
  changed: (news: KernelNews) => void,
  modules: { libc: Libc; clock: Clock; netlink: Rtnetlink },
): { close(): void } {
  const { libc, clock, netlink } = modules;
  const { networks } = territory;
  let timer: Timer | null = null;
  let burst: KernelNews | null = null;
  const hear = (news: KernelNews): void => {
    burst = burst ? joined(burst, news) : news;
    timer ??= clock.at(Instant(clock.now() + settleMs), () => {
      const settled = burst!;
      timer = null;
      burst = null;
      changed(settled);
    });
  };
  const devices = new Map(territory.devices.map((name) => [name, 0]));
  let external: { name: string; index: number } | null = null;
  const meet = (name: string, index: number): void => {
    if (devices.has(name)) devices.set(name, index);
    if (name === territory.external) external = { name, index };
  };
  const socket = new NotificationSocket(libc, {
    notified(message) {
      if (message.type === linkType.NEW) {
        const { name, index } = decodeLink(message.body);
        meet(name, index);
      }
      const news = newsOf(message, { devices, external, networks });
      if (news !== null) hear(news);
    },
    overrun: () => hear(allNews),
  });
  // After the groups are joined: a device made before that is found here, one made later is announced.
  try {
    for (const name of [...territory.devices, ...(territory.external === null ? [] : [territory.external])])
      meet(name, netlink.link(name)?.index ?? 0);
  } catch (error) {
    // Who gets no subscription cannot close it, and will ask again every second.
    socket.close();
    throw error;
  }
  return {
    close() {
      timer?.cancel();
      socket.close();
    },
  };
}

function joined(one: KernelNews, other: KernelNews): KernelNews {
  const entries = [...one.entries, ...other.entries];
  const own = one.own || other.own || entries.length > entriesMax;
  return { own, external: one.external || other.external, entries: own ? [] : entries };
}
