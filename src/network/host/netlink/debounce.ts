/** Turns a burst of notifications into one callback. */
import { Appointment } from "../../../base/appointment.ts";
import type { Clock } from "../../../base/ports.ts";
import { NetlinkError } from "./errors.ts";
import type { Libc } from "./libc.ts";
import type { Message } from "./message.ts";
import { NotificationSocket, type Subscription } from "./notification-socket.ts";

interface DebounceOptions {
  readonly subscriptions: readonly Subscription[];
  /** The longest delay of the callback after this message. Null ignores it. */
  readonly delayOf: (message: Message) => number | null;
  /** The delay after the kernel has dropped notifications. */
  readonly overrunMs: number;
}

/** Skips a subscription that the kernel does not offer. */
export function debounce(
  { subscriptions, delayOf, overrunMs }: DebounceOptions,
  changed: () => void,
  { libc, clock }: { libc: Libc; clock: Clock },
): { close(): void } {
  const timer = new Appointment({ act: changed }, { clock });
  const notified = (message: Message): void => {
    const ms = delayOf(message);
    if (ms !== null) timer.within(ms);
  };
  const sockets = subscriptions.flatMap((subscription) => {
    try {
      return new NotificationSocket(libc, { notified, overrun: () => timer.within(overrunMs) }, subscription);
    } catch (error) {
      if (error instanceof NetlinkError) return [];
      throw error;
    }
  });
  return {
    close() {
      timer.cancel();
      for (const socket of sockets) socket.close();
    },
  };
}
