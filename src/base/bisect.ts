/** The first of `length` positions at which `holds` is true, given that it stays true behind it; `length` if there is none. */
export function bisect(length: number, holds: (position: number) => boolean): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
