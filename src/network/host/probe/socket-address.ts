/** `struct sockaddr_in` and `sockaddr_in6`, which raw sockets and WireGuard take. */
import { assert } from "../../../base/assert.ts";
import { type AddressText, addressBytes, type Family, familyOf } from "../../core/address.ts";
import { familyNumber } from "../netlink/message.ts";

/** Where the address is in either. */
const placeOf: Readonly<Record<Family, readonly [from: number, to: number]>> = {
  ipv4: [4, 8],
  ipv6: [8, 24],
};

/** The address's own bytes: a view. */
export function addressIn(family: Family, bytes: Buffer): Buffer {
  return bytes.subarray(...placeOf[family]);
}

export function socketAddress(address: AddressText, port = 0): Buffer {
  const parts = addressBytes(address);
  assert(parts !== null, "a socket address has an IP address");
  const family = familyOf(address);
  const bytes = Buffer.alloc(family === "ipv4" ? 16 : 28);
  bytes.writeUInt16LE(familyNumber(address), 0);
  bytes.writeUInt16BE(port, 2);
  addressIn(family, bytes).set(parts);
  return bytes;
}
