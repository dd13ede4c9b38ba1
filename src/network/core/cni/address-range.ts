/**
 * The order in which addresses of a subnet are given out, which is host-local's (flannel.md 6.3 D): after the one that was given last, around
 * once, without the gateway. So an address that was just given back rests for as long as the subnet has others.
 *
 *     10.5.34.1/24, last 10.5.34.253  ->  .254, .2, .3, ... .253
 */
import {
  type AddressText,
  addressBytes,
  addressNumber,
  addressText,
  boundsOf,
  familyOf,
  formatAddress,
  isWithin,
  type PrefixText,
  prefixParts,
} from "../address.ts";

export class AddressRange {
  readonly subnet: PrefixText;
  readonly gateway: AddressText;
  readonly #first: bigint;
  readonly #last: bigint;

  /** `subnet` with the gateway's address in it. */
  constructor(subnet: PrefixText) {
    const [base, end] = boundsOf(subnet);
    this.subnet = subnet;
    this.gateway = addressText(prefixParts(subnet)!.address);
    this.#first = base + 1n;
    // IPv4 has a broadcast address at the end.
    this.#last = end - (familyOf(subnet) === "ipv4" ? 2n : 1n);
  }

  /** Whether a container may have it. */
  has(address: AddressText): boolean {
    const bytes = addressBytes(address);
    if (!bytes || !isWithin(address, this.subnet) || address === this.gateway) return false;
    const value = addressNumber(bytes);
    return value >= this.#first && value <= this.#last;
  }

  /** All that containers may have, each once. */
  *after(last: AddressText | null): Generator<AddressText> {
    const begin =
      last !== null && isWithin(last, this.subnet) ? addressNumber(addressBytes(last)!) : this.#first - 1n;
    const count = this.#last - this.#first + 1n;
    for (let step = 0n; step < count; step++) {
      const value = this.#first + ((begin - this.#first + 1n + step + count) % count);
      const address = formatAddress(familyOf(this.subnet), value);
      if (address !== this.gateway) yield address;
    }
  }
}
