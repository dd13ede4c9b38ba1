/** Listens to the kernel for changes that concern the overlay's rules. */
import { Appointment } from "../../../base/appointment.ts";
import type { Clock } from "../../../base/ports.ts";
import { NetlinkError } from "../netlink/errors.ts";
import type { Libc } from "../netlink/libc.ts";
import {
  NotificationSocket,
  nftablesNews,
  type Subscription,
  switchNews,
} from "../netlink/notification-socket.ts";
import { type News, newsOf } from "./news.ts";

/**
 * A burst of notifications is one callback, this long after its first. What is ours is mended at once; Docker changes its chains many times while
 * containers start.
 */
const settleMs = { own: 5, others: 250 } as const;

/** Changes of routes: RTNLGRP_IPV4_ROUTE and RTNLGRP_IPV6_ROUTE. */
const routeNews: Subscription = { protocol: 0, groups: [7, 11] };

export function watchFirewall(
  { libc, clock }: { libc: Libc; clock: Clock },
  changed: () => void,
): { close(): void } {
  const timer = new Appointment({ act: changed }, { clock });
  const wake = (news: Exclude<News, null>): void => timer.within(settleMs[news]);
  const sink = {
    notified: (message: Parameters<typeof newsOf>[0]) => {
      const news = newsOf(message);
      if (news) wake(news);
    },
    overrun: () => wake("others"),
  };
  const sockets = [nftablesNews, switchNews, routeNews].map((subscription) =>
    listen(() => new NotificationSocket(libc, sink, subscription)),
  );
  return {
    close() {
      timer.cancel();
      for (const socket of sockets) socket?.close();
    },
  };
}

/** A kernel without nftables has no news of it; then the slow check has to do. */
function listen(open: () => NotificationSocket): NotificationSocket | null {
  try {
    return open();
  } catch (error) {
    if (error instanceof NetlinkError) return null;
    throw error;
  }
}
