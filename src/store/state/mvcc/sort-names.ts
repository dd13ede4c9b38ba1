/**
 * Sorts many names fast. To compare two strings is a call and two trips to memory, and a sort of a million names does it twenty
 * million times. So names become numbers first: five bytes of each behind what all have in common, and its place in the list.
 * Numbers are sorted natively; names that are equal so far are sorted by the bytes behind.
 *
 *     "/pods/web-1" "/pods/db-7" "/pods/web-0"    numbers of "web-1" "db-7" "web-0"    places 1 2 0
 */

/** Names are latin1 (base/bytes.ts). */
const digestBytes = 5;
/** Fewer are compared. */
const digestedMin = 24;

/** The places of up to 2^24 names in ascending order. Of equal names the first comes first. */
export function sortedPlaces(names: readonly string[]): Uint32Array {
  const places = new Uint32Array(names.length);
  for (let i = 0; i < places.length; i++) places[i] = i;
  sort(names, places, 0);
  return places;
}

/** Sorts places, which ascend, by their names, which are equal up to `from`; one that ended before that has zeros there. */
function sort(names: readonly string[], places: Uint32Array, from: number): void {
  const { shared, shortest, longest } = commonOf(names, places, from);
  // One key that was changed often.
  if (shared >= longest && shortest === longest) return;
  if (places.length < digestedMin || shortest < from) {
    places.sort((left, right) => compare(names[left]!, names[right]!) || left - right);
    return;
  }
  const digests = digestsOf(names, places, shared);
  const halves = new Uint32Array(digests.buffer);
  const former = places.slice();
  for (let i = 0, first = 0; i < places.length; i++) {
    places[i] = former[halves[2 * i]! & 0xff_ffff]!;
    if (i + 1 < places.length && isEqual(halves, i, i + 1)) continue;
    if (i > first) sort(names, places.subarray(first, i + 1), shared + digestBytes);
    first = i + 1;
  }
}

/** Up to where all names are equal, and how long they are. */
function commonOf(
  names: readonly string[],
  places: Uint32Array,
  from: number,
): { readonly shared: number; readonly shortest: number; readonly longest: number } {
  const first = names[places[0]!] ?? "";
  let [shared, shortest, longest] = [first.length, first.length, first.length];
  for (let i = 1; i < places.length; i++) {
    const name = names[places[i]!]!;
    shortest = Math.min(shortest, name.length);
    longest = Math.max(longest, name.length);
    let at = from;
    while (at < shared && name.charCodeAt(at) === first.charCodeAt(at)) at += 1;
    shared = Math.min(shared, at);
  }
  return { shared, shortest, longest };
}

/** Sorted numbers: five bytes of a name from `from` on, zeros behind its end, and in the lowest 24 bits which of the places it is. */
function digestsOf(names: readonly string[], places: Uint32Array, from: number): BigUint64Array {
  const digests = new BigUint64Array(places.length);
  // x64 and arm64 have the lower half first.
  const halves = new Uint32Array(digests.buffer);
  for (let i = 0; i < places.length; i++) {
    const name = names[places[i]!]!;
    const end = Math.min(name.length, from + digestBytes - 1);
    let high = 0;
    for (let at = from; at < end; at++) high |= name.charCodeAt(at) << (8 * (3 - (at - from)));
    const low = name.length > end ? name.charCodeAt(end) : 0;
    halves[2 * i] = (low << 24) | i;
    halves[2 * i + 1] = high;
  }
  return digests.sort();
}

function isEqual(halves: Uint32Array, left: number, right: number): boolean {
  return (
    halves[2 * left + 1] === halves[2 * right + 1] && halves[2 * left]! >>> 24 === halves[2 * right]! >>> 24
  );
}

function compare(left: string, right: string): number {
  if (left === right) return 0;
  return left < right ? -1 : 1;
}
