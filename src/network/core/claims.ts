/**
 * What the networks of one process have to share out between them: names of devices, and ranges of addresses. Who comes first
 * has it; the other is told what to change.
 */
import { doOverlap, type PrefixText } from "./address.ts";

export interface Claim {
  readonly devices: readonly string[];
  readonly networks: readonly PrefixText[];
}

export class Claims {
  readonly #claims = new Map<string, Claim>();

  /** True if a network of another name has part of this range. */
  isTaken(name: string, range: PrefixText): boolean {
    return [...this.#claims].some(
      ([other, { networks }]) => other !== name && networks.some((network) => doOverlap(network, range)),
    );
  }

  /** Takes it for the network of that name, in place of what that had. If another has any of it nothing changes, and the answer says what. */
  take(name: string, claim: Claim): string | null {
    for (const [other, { devices, networks }] of this.#claims) {
      if (other === name) continue;
      const device = claim.devices.find((candidate) => devices.includes(candidate));
      if (device !== undefined)
        return `device ${device} is already used by network ${other}; use a different backend or VNI for one of the networks`;
      const network = claim.networks.find((left) => networks.some((right) => doOverlap(left, right)));
      if (network !== undefined)
        return `${network} overlaps network ${other}; use a different range for one of the networks`;
    }
    this.#claims.set(name, claim);
    return null;
  }
}
