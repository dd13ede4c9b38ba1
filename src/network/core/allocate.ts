/**
 * Choosing free subnets (flannel.md 3.2c): skip what overlaps any lease whatever its length, stop at the first hundred free
 * ones and take one of them by chance, so that hosts that start together rarely race for the same.
 *
 * A range is a row of equal slots, numbered from its first subnet; so both families are one calculation. In a dual-stack
 * network a host takes the same slot of both where it can: then two hosts can only want one IPv6 subnet if they want one
 * IPv4 subnet, and that the store decides, since the names of their keys begin alike.
 */
import type { NetworkConfig } from "./config.ts";
import { addressCount, Ipv4, lastAddress, networkOf, overlaps, type Prefix } from "./ipv4.ts";
import { addressCount6, Ipv6, lastAddress6, networkOf6, overlaps6, type Prefix6 } from "./ipv6.ts";
import type { Ipv6Range } from "./ipv6-range.ts";
import type { Subnets } from "./lease.ts";

/** How many free subnets are looked for before one is drawn, at first (flannel.md 3.2c). */
const candidatesMin = 100;

/** The first and the last slot of a range that a lease covers; may lie outside of the range. */
interface Taken {
  readonly first: number;
  readonly last: number;
}

/** How one host chooses. */
export interface Choice {
  /** Uniform below 2^32. */
  readonly random: number;
  /** Preferred while they are free and allowed. */
  readonly wish?: Subnets | null;
  /** How often it lost its choice to others. Each time it draws from twice as many: a thousand hosts may start at once. */
  readonly races?: number;
}

/** Free subnets, or null when all of a family are taken. */
export function allocate(
  config: NetworkConfig,
  leases: readonly Subnets[],
  { random, wish = null, races = 0 }: Choice,
): Subnets | null {
  const most = candidatesMin * 2 ** races;
  const draw = (from: readonly number[]): number => from[random % from.length]!;
  const wished = wish && isAllowed(config, wish.subnet) && isFree(leases, wish.subnet) ? wish.subnet : null;
  const [taken4, count4] = [takenOf(config, leases), slotCount(config)];
  const slots = wished ? [slotOf(config, wished)] : freeSlots(taken4, count4, most);
  if (slots.length === 0) return null;
  const { ipv6 } = config;
  if (!ipv6) return { subnet: subnetAt(config, draw(slots)), subnet6: null };
  const wish6 = wish?.subnet6;
  if (wish6 && isAllowed6(ipv6, wish6) && isFree6(leases, wish6))
    return { subnet: subnetAt(config, draw(slots)), subnet6: wish6 };
  const [taken6, count6] = [takenOf6(ipv6, leases), slotCount6(ipv6)];
  const common = wished
    ? slots.filter((slot) => slot < count6 && !taken6.some((one) => covers(one, slot)))
    : freeSlots([...taken4, ...taken6], Math.min(count4, count6), most);
  if (common.length > 0) {
    const slot = draw(common);
    return { subnet: subnetAt(config, slot), subnet6: subnetAt6(ipv6, slot) };
  }
  const slots6 = freeSlots(taken6, count6, most);
  if (slots6.length === 0) return null;
  return { subnet: subnetAt(config, draw(slots)), subnet6: subnetAt6(ipv6, draw(slots6)) };
}

/** The first free slots below `count`, in order, `most` at most. One pass over the sorted leases, however large the range is. */
function freeSlots(taken: readonly Taken[], count: number, most: number): number[] {
  const free: number[] = [];
  let next = 0;
  const walkTo = (end: number): void => {
    for (; next < end && free.length < most; next++) free.push(next);
  };
  for (const { first, last } of taken.toSorted((left, right) => left.first - right.first)) {
    walkTo(Math.min(first, count));
    next = Math.max(next, last + 1);
  }
  walkTo(count);
  return free;
}

function covers({ first, last }: Taken, slot: number): boolean {
  return first <= slot && slot <= last;
}

function slotCount({ subnetMin, subnetMax, subnetLength }: NetworkConfig): number {
  return (subnetMax - subnetMin) / addressCount(subnetLength) + 1;
}

function slotOf({ subnetMin, subnetLength }: NetworkConfig, { address }: Pick<Prefix, "address">): number {
  return Math.floor((address - subnetMin) / addressCount(subnetLength));
}

function subnetAt({ subnetMin, subnetLength }: NetworkConfig, slot: number): Prefix {
  return { address: Ipv4(subnetMin + slot * addressCount(subnetLength)), length: subnetLength };
}

function takenOf(config: NetworkConfig, leases: readonly Subnets[]): Taken[] {
  return leases.map(({ subnet }) => ({
    first: slotOf(config, networkOf(subnet)),
    last: slotOf(config, { address: lastAddress(subnet) }),
  }));
}

/** Slots as numbers are exact up to 2^53, far beyond where the first hundred free ones are. */
function slotCount6({ subnetMin, subnetMax, subnetLength }: Ipv6Range): number {
  return Number((subnetMax - subnetMin) / addressCount6(subnetLength)) + 1;
}

/** Bigints divide towards zero; what is below the range has to stay below it. */
function slotOf6({ subnetMin, subnetLength }: Ipv6Range, address: Ipv6): number {
  return address < subnetMin ? -1 : Number((address - subnetMin) / addressCount6(subnetLength));
}

function subnetAt6({ subnetMin, subnetLength }: Ipv6Range, slot: number): Prefix6 {
  return { address: Ipv6(subnetMin + BigInt(slot) * addressCount6(subnetLength)), length: subnetLength };
}

function takenOf6(range: Ipv6Range, leases: readonly Subnets[]): Taken[] {
  return leases.flatMap(({ subnet6 }) =>
    subnet6
      ? [{ first: slotOf6(range, networkOf6(subnet6).address), last: slotOf6(range, lastAddress6(subnet6)) }]
      : [],
  );
}

/** Whether these subnets may be leased under this configuration: of the families that it has, and each allowed. */
export function isCompatible(config: NetworkConfig, { subnet, subnet6 }: Subnets): boolean {
  const { ipv6 } = config;
  if ((ipv6 === null) !== (subnet6 === null)) return false;
  return isAllowed(config, subnet) && (!ipv6 || !subnet6 || isAllowed6(ipv6, subnet6));
}

/** Right length, aligned, within the range. */
export function isAllowed(config: NetworkConfig, { address, length }: Prefix): boolean {
  return (
    length === config.subnetLength &&
    address % addressCount(length) === 0 &&
    address >= config.subnetMin &&
    address <= config.subnetMax
  );
}

export function isAllowed6(range: Ipv6Range, { address, length }: Prefix6): boolean {
  return (
    length === range.subnetLength &&
    address % addressCount6(length) === 0n &&
    address >= range.subnetMin &&
    address <= range.subnetMax
  );
}

function isFree(leases: readonly Subnets[], subnet: Prefix): boolean {
  return !leases.some((lease) => overlaps(lease.subnet, subnet));
}

function isFree6(leases: readonly Subnets[], subnet: Prefix6): boolean {
  return !leases.some((lease) => lease.subnet6 && overlaps6(lease.subnet6, subnet));
}
