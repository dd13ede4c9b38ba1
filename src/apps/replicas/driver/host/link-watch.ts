/** Notices when a network device of the host disappears. Deleting one end of a replica's veth pair deletes its eth0. */
import type { Clock } from "../../../../base/ports.ts";
import { sleep } from "../../../../base/sleep.ts";
import { openLibc } from "../../../../network/host/netlink/libc.ts";
import { NotificationSocket } from "../../../../network/host/netlink/notification-socket.ts";
import { NETLINK_ROUTE } from "../../../../network/host/netlink/socket.ts";

/** RTNLGRP_LINK. */
const links = { protocol: NETLINK_ROUTE, groups: [1] };
const RTM_DELLINK = 17;
/** Deletions come in bursts, and a repair that has failed is repeated. */
const delayMs = 2000;

/** Calls `repair` at first, after deletions, and again while it returns false. Without netlink, it polls. */
export async function watchLinks(
  clock: Clock,
  signal: AbortSignal,
  repair: () => Promise<boolean>,
): Promise<void> {
  let due = Promise.withResolvers<void>();
  const wake = (): void => due.resolve();
  const sink = { notified: ({ type }: { type: number }) => type === RTM_DELLINK && wake(), overrun: wake };
  const socket = await openLibc()
    .then((libc) => new NotificationSocket(libc, sink, links))
    .catch(() => null);
  signal.addEventListener("abort", wake);
  for (await sleep(clock, delayMs, signal); !signal.aborted; await sleep(clock, delayMs, signal)) {
    due = Promise.withResolvers();
    if ((await repair()) && socket) await due.promise;
  }
  socket?.close();
}
