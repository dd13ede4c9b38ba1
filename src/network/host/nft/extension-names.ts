/**
 * Names of iptables' extensions in the rules of a chain, read from the kernel. nft before 1.0.6 lists every extension as `{"xt": null}`, so a final
 * REJECT cannot be told from LOG, nor a comment from a match.
 */
import type { Libc } from "../netlink/libc.ts";
import { decodeAttributeList, decodeAttributes, readString, zeroEnded } from "../netlink/message.ts";
import { RequestSocket } from "../netlink/request-socket.ts";
import { NETLINK_NETFILTER } from "../netlink/socket.ts";
import type { ExtensionNames, NftFamily } from "./nft.ts";

/** From linux/netfilter/nf_tables.h. */
const NFT_MSG_GETRULE = 0xa07;
const RULE = { TABLE: 1, CHAIN: 2, HANDLE: 3, EXPRESSIONS: 4 } as const;
const EXPRESSION = { NAME: 1, DATA: 2 } as const;
/** NFTA_MATCH_NAME and NFTA_TARGET_NAME. */
const EXTENSION_NAME = 1;
const protocols: Readonly<Record<NftFamily, number>> = { inet: 1, ip: 2, ip6: 10 };

/** Throws NetlinkError. */
export function extensionNames(libc: Libc, family: NftFamily, table: string, chain: string): ExtensionNames {
  using socket = new RequestSocket(libc, NETLINK_NETFILTER);
  const header = Buffer.from([protocols[family], 0, 0, 0]);
  const parts = [header, zeroEnded(RULE.TABLE, table), zeroEnded(RULE.CHAIN, chain)];
  const request = {
    operation: `list chain ${family} ${table} ${chain}`,
    type: NFT_MSG_GETRULE,
    flags: 0,
    parts,
  };
  return new Map(socket.dump(request, (body) => readRule(decodeAttributes(body, header.length))));
}

function readRule(rule: ReadonlyMap<number, Buffer>): [handle: number, names: string[]] | null {
  const [handle, expressions] = [rule.get(RULE.HANDLE), rule.get(RULE.EXPRESSIONS)];
  if (!handle || !expressions) return null;
  const names = decodeAttributeList(expressions).flatMap((bytes) => {
    const expression = decodeAttributes(bytes);
    const [kind, data] = [expression.get(EXPRESSION.NAME), expression.get(EXPRESSION.DATA)];
    if (!kind || !data || !["match", "target"].includes(readString(kind))) return [];
    const name = decodeAttributes(data).get(EXTENSION_NAME);
    return name ? [readString(name)] : [];
  });
  return [Number(handle.readBigUInt64BE()), names];
}
