/**
 * The order in which addresses of a subnet are given out, which is host-local's (flannel.md 6.3 D): after the one that was given last, around
 * once, without the gateway. So an address that was just given back rests for as long as the subnet has others.
 *
 *     10.5.34.1/24, last 10.5.34.253  ->  .254, .2, .3, ... .253
 */
import {
  type AddressText,
  addressBytes,
  addressText,
  isWithin,
  type PrefixText,
  prefixParts,
} from "../address.ts";

export class AddressRange {
  readonly subnet: PrefixText;
  readonly gateway: AddressText;
  readonly #bytes: number;
  readonly #first: bigint;
  readonly #last: bigint;

  /** `subnet` with the gateway's address in it. */
  constructor(subnet: PrefixText) {
    const { address, length } = prefixParts(subnet)!;
    this.subnet = subnet;
    this.gateway = addressText(address);
    this.#bytes = address.length;
    const hostBits = BigInt(8 * address.length - length);
    const base = (numberOf(address) >> hostBits) << hostBits;
    const end = base + (1n << hostBits) - 1n;
    this.#first = base + 1n;
    // IPv4 has a broadcast address at the end.
    this.#last = address.length === 4 ? end - 1n : end;
  }

  /** Whether a container may have it. */
  has(address: AddressText): boolean {
    const bytes = addressBytes(address);
    if (!bytes || !isWithin(address, this.subnet) || address === this.gateway) return false;
    const value = numberOf(bytes);
    return value >= this.#first && value <= this.#last;
  }

  /** All that containers may have, each once. */
  *after(last: AddressText | null): Generator<AddressText> {
    const begin =
      last !== null && isWithin(last, this.subnet) ? numberOf(addressBytes(last)!) : this.#first - 1n;
    const count = this.#last - this.#first + 1n;
    for (let step = 0n; step < count; step++) {
      const value = this.#first + ((begin - this.#first + 1n + step + count) % count);
      const address = addressText(bytesOf(value, this.#bytes));
      if (address !== this.gateway) yield address;
    }
  }
}

function numberOf(bytes: Uint8Array): bigint {
  return bytes.reduce((value, byte) => value * 256n + BigInt(byte), 0n);
}

function bytesOf(value: bigint, length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, at) => Number((value >> BigInt(8 * (length - 1 - at))) & 255n));
}
