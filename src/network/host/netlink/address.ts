/** Addresses of links: RTM_NEWADDR, RTM_DELADDR, RTM_GETADDR and ifaddrmsg (flannel.md 7). Pure codec. */
import { ingressLabel } from "../../../host/primary-address.ts";
import { baseOf, type PrefixText, prefixParts } from "../../core/address.ts";
import {
  AF_INET6,
  address,
  attribute,
  decodeAttributes,
  familyNumber,
  readAddress,
  readString,
  zeroEnded,
} from "./message.ts";

export const addressType = { NEW: 20, DEL: 21, GET: 22 } as const;

const IFA = { ADDRESS: 1, LOCAL: 2, LABEL: 3, CACHEINFO: 6, FLAGS: 8 } as const;
const IFA_F = { SECONDARY: 0x01, NODAD: 0x02, DEPRECATED: 0x20, PERMANENT: 0x80 } as const;
/** Scope of an address that is valid everywhere. */
const universe = 0;

/** An address on a link. Lower `scope` reaches farther: 0 everywhere, 253 this link, 254 this host. */
export interface LinkAddress {
  readonly index: number;
  readonly prefix: PrefixText;
  readonly scope: number;
  readonly permanent: boolean;
  readonly secondary: boolean;
  readonly deprecated: boolean;
  /** It moves between hosts, and is not this host's own. */
  readonly isIngress?: true;
}

function encodeBody(family: number, index: number, length: number): Buffer {
  const body = Buffer.alloc(8);
  body[0] = family;
  body[1] = length;
  // Nobody on a tunnel could answer whether the address is taken, and it could not be used until the question is given up.
  if (family === AF_INET6) body[2] = IFA_F.NODAD;
  body[3] = universe;
  body.writeUInt32LE(index, 4);
  return body;
}

/** A request to add or delete an address of the link. */
export function encodeAddress(index: number, prefix: PrefixText): Buffer[] {
  const base = baseOf(prefix);
  return [
    encodeBody(familyNumber(prefix), index, prefixParts(prefix)?.length ?? 0),
    address(IFA.LOCAL, base),
    address(IFA.ADDRESS, base),
  ];
}

/** A request to add an IPv4 address that expires. It is deprecated, so that other programs do not choose it. */
export function encodeLabelledAddress(
  { index, prefix, scope }: Pick<LinkAddress, "index" | "prefix" | "scope">,
  label: string,
  lifetimeSeconds: number,
): Buffer[] {
  const parts = encodeAddress(index, prefix);
  parts[0]![3] = scope;
  const lifetimes = Buffer.alloc(16);
  lifetimes.writeUInt32LE(Math.min(lifetimeSeconds, 0xffff_ffff), 4);
  return [...parts, zeroEnded(IFA.LABEL, label), attribute(IFA.CACHEINFO, lifetimes)];
}

/** The request for the addresses of one link, or of all with index 0; of both families. */
export function encodeAddressQuery(index: number): Buffer[] {
  return [encodeBody(0, index, 0)];
}

/** Null for families other than IP. On a point-to-point link ADDRESS is the other end; LOCAL is ours. */
export function decodeAddress(body: Buffer): LinkAddress | null {
  const attributes = decodeAttributes(body, 8);
  const base = readAddress(attributes.get(IFA.LOCAL) ?? attributes.get(IFA.ADDRESS));
  if (base === null || familyNumber(base) !== body[0]) return null;
  const flags = attributes.get(IFA.FLAGS)?.readUInt32LE(0) ?? body[2]!;
  const label = attributes.get(IFA.LABEL);
  return {
    index: body.readUInt32LE(4),
    prefix: `${base}/${body[1]}`,
    scope: body[3]!,
    permanent: (flags & IFA_F.PERMANENT) !== 0,
    secondary: (flags & IFA_F.SECONDARY) !== 0,
    deprecated: (flags & IFA_F.DEPRECATED) !== 0,
    ...(label && readString(label) === ingressLabel && { isIngress: true }),
  };
}
