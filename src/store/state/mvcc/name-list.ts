/**
 * A few sorted names, found fast. Keys share long beginnings, and comparing two strings costs by the length of what they
 * share. So the list knows what all its names begin with, and of each name a number made of the next six bytes; strings are
 * compared only where those numbers are equal.
 *
 *     "/pods/web-1", "/pods/web-2"    prefix "/pods/web-", digests of "1", "2"
 */

/** Bytes of a digest: 48 bits are exact in a number. */
const digestBytes = 6;

export class NameList {
  private names: string[] = [];
  /** Parallel to the names. All have a fraction, which makes the array one of plain doubles from the start. */
  private digests: number[] = [];
  /** All names begin with it. */
  private prefix = "";

  /** Of sorted names. */
  static of(names: string[]): NameList {
    const list = new NameList();
    list.names = names;
    list.refresh();
    return list;
  }

  get length(): number {
    return this.names.length;
  }

  at(index: number): string {
    return this.names[index]!;
  }

  /** Index of the first name that is not below `name`. */
  lowerBound(name: string): number {
    const at = this.search(name);
    return at < 0 ? ~at : at;
  }

  /** Index of the first name above `name`. */
  upperBound(name: string): number {
    const at = this.search(name);
    return at < 0 ? ~at : at + 1;
  }

  /** Index of `name`, or the bitwise complement of the index at which it belongs. Reads no other name unless the digests are equal. */
  search(name: string): number {
    const digests = this.digests;
    const prefix = this.prefix;
    if (prefix.length > 0 && !name.startsWith(prefix)) return name < prefix ? ~0 : ~digests.length;
    const digest = digestOf(name, prefix.length);
    let low = 0;
    let high = digests.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = digests[middle]!;
      if (other === digest && this.names[middle] === name) return middle;
      if (other < digest || (other === digest && this.names[middle]! < name)) low = middle + 1;
      else high = middle;
    }
    return ~low;
  }

  /** `name` must belong at `at`. */
  insert(at: number, name: string): void {
    this.names.splice(at, 0, name);
    if (this.names.length === 1 || !name.startsWith(this.prefix)) this.refresh();
    else this.digests.splice(at, 0, digestOf(name, this.prefix.length));
  }

  remove(at: number): void {
    this.names.splice(at, 1);
    this.digests.splice(at, 1);
  }

  /** Moves the names from `at` on into a new list. */
  splitAt(at: number): NameList {
    const right = new NameList();
    right.names = splitOff(this.names, at);
    right.digests = splitOff(this.digests, at);
    right.prefix = this.prefix;
    right.narrow();
    this.narrow();
    return right;
  }

  /** Takes over names that are all above its own. */
  append(right: NameList): void {
    this.names.push(...right.names);
    this.refresh();
  }

  /** Takes a longer prefix, if the names share one now. */
  private narrow(): void {
    if (commonPrefix(this.names).length !== this.prefix.length) this.refresh();
  }

  private refresh(): void {
    this.prefix = commonPrefix(this.names);
    const { length } = this.prefix;
    this.digests = this.names.map((name) => digestOf(name, length));
  }
}

/** As `splice(at)`, but both halves keep the capacity of the whole, so neither is copied again while it fills up. */
export function splitOff<Item>(items: Item[], at: number): Item[] {
  const right = items.slice();
  right.splice(0, at);
  items.length = at;
  return right;
}

/** In the order of the names that begin equally up to `from`; equal digests say nothing. */
function digestOf(name: string, from: number): number {
  let high = 0;
  let low = 0;
  const end = name.length;
  for (let i = 0; i < digestBytes / 2; i++) {
    const at = from + i;
    const after = at + digestBytes / 2;
    high = (high << 8) | (at < end ? name.charCodeAt(at) : 0);
    low = (low << 8) | (after < end ? name.charCodeAt(after) : 0);
  }
  return high * 0x100_0000 + low + 0.5;
}

function commonPrefix(sorted: readonly string[]): string {
  const left = sorted[0] ?? "";
  const right = sorted.at(-1) ?? "";
  let length = 0;
  while (length < left.length && left.charCodeAt(length) === right.charCodeAt(length)) length += 1;
  return left.slice(0, length);
}
