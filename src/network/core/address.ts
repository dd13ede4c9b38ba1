/**
 * Addresses and prefixes of either family as canonical text, which is how the kernel's state is compared: dotted decimal,
 * or IPv6 as RFC 5952 writes it. Equal text is an equal address. Bytes appear where the kernel is spoken to.
 */
import { formatIpv4, Ipv4, parseIpv4 } from "./ipv4.ts";
import { formatIpv6, Ipv6, parseIpv6 } from "./ipv6.ts";

/** `10.5.1.0`, or `fc00:5::1`: canonical. */
export type AddressText = string;
/** `10.5.1.0/24`, or `fc00:5::/64`: canonical, host bits as given. */
export type PrefixText = string;

export type Family = "ipv4" | "ipv6";
export const families: readonly Family[] = ["ipv4", "ipv6"];

/** One of each. */
export type PerFamily<Value> = Readonly<Record<Family, Value>>;

/** The bits of an address. */
export const widths: PerFamily<number> = { ipv4: 32, ipv6: 128 };

export function familyOf(text: AddressText | PrefixText): Family {
  return text.includes(":") ? "ipv6" : "ipv4";
}

/** The text of 4 or 16 bytes in network order. */
export function addressText(bytes: Uint8Array): AddressText {
  if (bytes.length === 4) return bytes.join(".");
  return formatIpv6(Ipv6(addressNumber(bytes)));
}

/** The number that the bytes of an address stand for. */
export function addressNumber(bytes: Uint8Array): bigint {
  return bytes.reduce((value, byte) => (value << 8n) | BigInt(byte), 0n);
}

export function formatAddress(family: Family, value: bigint): AddressText {
  return family === "ipv4" ? formatIpv4(Ipv4(Number(value))) : formatIpv6(Ipv6(value));
}

/** The bytes in network order, or null for what is no address. */
export function addressBytes(text: string): Uint8Array | null {
  if (text.includes(":")) return ipv6Bytes(parseIpv6(text));
  const value = parseIpv4(text);
  return value === null ? null : Uint8Array.of(value >>> 24, value >>> 16, value >>> 8, value);
}

function ipv6Bytes(value: Ipv6 | null): Uint8Array | null {
  if (value === null) return null;
  return Uint8Array.from({ length: 16 }, (_, at) => Number((value >> BigInt(120 - 8 * at)) & 0xffn));
}

/** A prefix as bytes and length, or null. */
export function prefixParts(text: string): { address: Uint8Array; length: number } | null {
  const [address, length, ...rest] = text.split("/");
  const bytes = addressBytes(address!);
  if (!bytes || rest.length > 0 || length === undefined || !/^(0|[1-9]\d{0,2})$/.test(length)) return null;
  return Number(length) <= 8 * bytes.length ? { address: bytes, length: Number(length) } : null;
}

/** The first address of a prefix, and the one after its last. */
export function boundsOf(prefix: PrefixText): [bigint, bigint] {
  const { address, length } = prefixParts(prefix)!;
  const size = 1n << BigInt(8 * address.length - length);
  const value = addressNumber(address);
  const first = value - (value % size);
  return [first, first + size];
}

/** The address of a prefix, without its length. */
export function baseOf(prefix: PrefixText): AddressText {
  return prefix.slice(0, prefix.indexOf("/"));
}

/** The prefix that holds one address alone. */
export function hostPrefix(address: AddressText): PrefixText {
  return `${address}/${widths[familyOf(address)]}`;
}

/** Whether all of `inner`, an address or a prefix, lies in `outer`. Of different families none does. */
export function isWithin(inner: AddressText | PrefixText, outer: PrefixText): boolean {
  const [one, other] = [prefixParts(inner.includes("/") ? inner : hostPrefix(inner)), prefixParts(outer)];
  if (!one || !other || one.address.length !== other.address.length || one.length < other.length)
    return false;
  return other.address.every((byte, at) => {
    const bits = Math.min(8, Math.max(0, other.length - 8 * at));
    return ((byte ^ one.address[at]!) & (0xff00 >> bits) & 0xff) === 0;
  });
}

/** Whether the host bits are zero. */
export function isAligned(prefix: PrefixText): boolean {
  const parts = prefixParts(prefix);
  return (
    parts?.address.every(
      (byte, at) => (byte & (0xff >> Math.min(8, Math.max(0, parts.length - 8 * at)))) === 0,
    ) ?? false
  );
}

/** Whether the two share an address. */
export function doOverlap(left: PrefixText, right: PrefixText): boolean {
  return isWithin(left, right) || isWithin(right, left);
}
