/** What a notification of the kernel has to do with the overlay's rules. A busy host changes others' tables and routes all the time. */
import {
  directGate,
  dockerChain,
  forwardGate,
  masqueradeGate,
  plaintextGates,
} from "../../core/firewall/gate.ts";
import { ownTable } from "../../core/firewall/own-table.ts";
import { decodeAttributes, type Message, readString } from "../netlink/message.ts";
import { decodeRoute, isDeadEnd, routeType } from "../netlink/route.ts";

/** `own`: something of ours was changed. `others`: a chain was, through which our packets go. */
export type News = "own" | "others" | null;

/** NFNL_SUBSYS_NFTABLES, and the messages about tables, chains and rules (flannel.md 7). */
const subsystem = 10;
const NEWRULE = 6;
const DELRULE = 8;
const attribute = { TABLE: 1, CHAIN: 2 } as const;
/** RTM_NEWNETCONF, and of its attributes the interface and the switch; an interface of -1 stands for all. */
const NEWNETCONF = 80;
const netconf = { IFINDEX: 1, FORWARDING: 2 } as const;

const gates = [forwardGate, directGate, masqueradeGate, ...plaintextGates];
const ownChains = new Set(gates.map(({ own }) => own));
const othersChains = new Set([...gates.map(({ base }) => base), dockerChain]);
const othersTables = new Set<string>(gates.map(({ table }) => table));

/** Takes messages of nftables, of routes and of the IP stack's switches. */
export function newsOf(message: Message): News {
  const { type, body } = message;
  if (type >> 8 === subsystem) return newsOfRules(type & 0xff, body);
  if (type === routeType.DEL) return isOwnRoute(body) ? "own" : null;
  return type === NEWNETCONF && endsForwarding(body) ? "own" : null;
}

function newsOfRules(kind: number, body: Buffer): News {
  if (kind > DELRULE) return null;
  // Behind the family, version and resource id.
  const attributes = decodeAttributes(body, 4);
  const text = (name: number): string => readString(attributes.get(name) ?? Buffer.alloc(0));
  const table = text(attribute.TABLE);
  if (table === ownTable.name) return "own";
  if (!othersTables.has(table)) return null;
  const chain = text(attribute.CHAIN);
  if (kind < NEWRULE || othersChains.has(chain)) return "others";
  return ownChains.has(chain) ? "own" : null;
}

function isOwnRoute(body: Buffer): boolean {
  const route = decodeRoute(body);
  return route !== null && isDeadEnd(route);
}

/** Whether somebody told the kernel to pass on nothing any more. */
function endsForwarding(body: Buffer): boolean {
  const attributes = decodeAttributes(body, 4);
  const value = (name: number): number | undefined => attributes.get(name)?.readInt32LE(0);
  return value(netconf.IFINDEX) === -1 && value(netconf.FORWARDING) === 0;
}
