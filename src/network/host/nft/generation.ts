/** The kernel's generation number of the nftables ruleset, which every transaction changes. Reading it needs no nft program. */
import { NetlinkError } from "../netlink/errors.ts";
import type { Libc } from "../netlink/libc.ts";
import { decodeAttributes } from "../netlink/message.ts";
import { RequestSocket } from "../netlink/request-socket.ts";
import { NETLINK_NETFILTER } from "../netlink/socket.ts";

/** From linux/netfilter/nf_tables.h. */
const NFT_MSG_GETGEN = 0xa10;
const NFTA_GEN_ID = 1;
const headerBytes = 4;

/** Null if the kernel does not report it. */
export function rulesetGeneration(libc: Libc): number | null {
  try {
    using socket = new RequestSocket(libc, NETLINK_NETFILTER);
    const parts = [Buffer.alloc(headerBytes)];
    return socket.query(
      { operation: "get ruleset generation", type: NFT_MSG_GETGEN, flags: 0, parts },
      (body) => decodeAttributes(body, headerBytes).get(NFTA_GEN_ID)?.readUInt32BE(0) ?? null,
    );
  } catch (error) {
    if (!(error instanceof NetlinkError)) throw error;
    return null;
  }
}
