/** Reports changes to the given nftables tables, by the agent or by another program. */
import type { Clock } from "../../../base/ports.ts";
import { debounce } from "../netlink/debounce.ts";
import type { Libc } from "../netlink/libc.ts";
import { decodeAttributes, type Message, readString } from "../netlink/message.ts";
import { nftablesNews } from "../netlink/notification-socket.ts";

/** NFNL_SUBSYS_NFTABLES; up to this number its messages are about tables, chains and rules, which all begin with the table's name. */
const subsystem = 10;
const lastOfRules = 8;
const TABLE = 1;
/** A transaction is many notifications. */
const settleMs = 20;

/** A kernel without nftables tells nothing, and has no such table either. */
export function onTableChange(
  tables: readonly string[],
  changed: () => void,
  modules: { libc: Libc; clock: Clock },
): { close(): void } {
  const delayOf = (message: Message): number | null => (isAbout(message, tables) ? settleMs : null);
  return debounce({ subscriptions: [nftablesNews], delayOf, overrunMs: settleMs }, changed, modules);
}

function isAbout({ type, body }: Message, tables: readonly string[]): boolean {
  if (type >> 8 !== subsystem || (type & 0xff) > lastOfRules) return false;
  const name = decodeAttributes(body, 4).get(TABLE);
  return name !== undefined && tables.includes(readString(name));
}
