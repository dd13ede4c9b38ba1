/** Listens to the kernel for changes that concern the overlay's rules. */
import type { Clock } from "../../../base/ports.ts";
import { debounce } from "../netlink/debounce.ts";
import type { Libc } from "../netlink/libc.ts";
import type { Message } from "../netlink/message.ts";
import { nftablesNews, type Subscription, switchNews } from "../netlink/notification-socket.ts";
import { newsOf } from "./news.ts";

/**
 * A burst of notifications is one callback, this long after its first. What is ours is mended at once; Docker changes its chains many times while
 * containers start.
 */
const settleMs = { own: 5, others: 250 } as const;

/** Changes of routes: RTNLGRP_IPV4_ROUTE and RTNLGRP_IPV6_ROUTE. */
const routeNews: Subscription = { protocol: 0, groups: [7, 11] };

/** A kernel without nftables has no news of it; then the slow check has to do. */
export function watchFirewall(modules: { libc: Libc; clock: Clock }, changed: () => void): { close(): void } {
  const delayOf = (message: Message): number | null => {
    const news = newsOf(message);
    return news && settleMs[news];
  };
  const subscriptions = [nftablesNews, switchNews, routeNews];
  return debounce({ subscriptions, delayOf, overrunMs: settleMs.others }, changed, modules);
}
