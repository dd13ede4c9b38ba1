/** Routing rules (ip-rule(8)) that discard forwarded packets for isolated replicas while their packet filter is missing. */
import { errno } from "../../host/errno.ts";
import { baseOf, type PrefixText, prefixParts } from "../core/address.ts";
import { filteredMark, isolatedGroup } from "../core/firewall/service-table.ts";
import type { Libc } from "./netlink/libc.ts";
import { AF_INET, AF_INET6, address, familyNumber, flag, u8, u32, zeroEnded } from "./netlink/message.ts";
import { RequestSocket } from "./netlink/request-socket.ts";
import { protocolOwn, tableMain } from "./netlink/route.ts";
import { unlessRefused } from "./netlink/rtnetlink.ts";

const RTM = { NEWRULE: 32, DELRULE: 33 } as const;
const FRA = {
  DST: 1,
  IIFNAME: 3,
  PRIORITY: 6,
  FWMARK: 10,
  SUPPRESS_IFGROUP: 13,
  FWMASK: 16,
  PROTOCOL: 21,
} as const;
const FR_ACT = { UNSPEC: 0, TO_TBL: 1, BLACKHOLE: 6 } as const;
/** Shortly before the rule of the main table. */
const firstPriority = 32_700;

/**
 *     to SUBNET iif lo lookup main
 *     to SUBNET fwmark 0/MARK lookup main suppress_ifgroup GROUP
 *     to SUBNET fwmark 0/MARK blackhole
 *
 * Throws NetlinkError.
 */
export function ensureIsolationRules(libc: Libc, subnets: readonly PrefixText[]): void {
  const unmarked = [u32(FRA.FWMARK, 0), u32(FRA.FWMASK, filteredMark)];
  const rules = [
    [FR_ACT.TO_TBL, [zeroEnded(FRA.IIFNAME, "lo")]],
    [FR_ACT.TO_TBL, [...unmarked, u32(FRA.SUPPRESS_IFGROUP, isolatedGroup)]],
    [FR_ACT.BLACKHOLE, unmarked],
  ] as const;
  using socket = new RequestSocket(libc);
  for (const subnet of subnets)
    for (const [index, [action, selectors]] of rules.entries()) {
      const parts = [
        ...ruleHead(familyNumber(subnet), prefixParts(subnet)!.length, action, index),
        address(FRA.DST, baseOf(subnet)),
        ...selectors,
      ];
      const request = { operation: "add a routing rule", type: RTM.NEWRULE, flags: flag.CREATE | flag.EXCL };
      unlessRefused([errno.EEXIST], () => socket.change({ ...request, parts }));
    }
}

export function removeIsolationRules(libc: Libc): void {
  using socket = new RequestSocket(libc);
  const absent = [errno.ENOENT, errno.EAFNOSUPPORT, errno.EOPNOTSUPP];
  for (const family of [AF_INET, AF_INET6])
    for (const index of [2, 1, 0]) {
      const request = {
        operation: "delete a routing rule",
        type: RTM.DELRULE,
        flags: 0,
        parts: ruleHead(family, 0, FR_ACT.UNSPEC, index),
      };
      while (unlessRefused(absent, () => socket.change(request)));
    }
}

function ruleHead(family: number, length: number, action: number, index: number): Buffer[] {
  const body = Buffer.alloc(12);
  body[0] = family;
  body[1] = length;
  body[4] = action === FR_ACT.TO_TBL ? tableMain : 0;
  body[7] = action;
  return [body, u32(FRA.PRIORITY, firstPriority + index), u8(FRA.PROTOCOL, protocolOwn)];
}
