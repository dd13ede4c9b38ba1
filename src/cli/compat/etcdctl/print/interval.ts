/** A range of keys as the auth commands write it: `[b, bz)`, `[c, d) (prefix c)`, `[d, <open ended>`. */
import { prefixEnd } from "../../../../base/bytes.ts";
import { keyText, type Piece } from "./pieces.ts";

/** `naming`: says which prefix a range is. */
export function intervalText(
  key: Uint8Array,
  rangeEnd: Uint8Array,
  { naming }: { naming: boolean } = { naming: false },
): Piece[] {
  const start = keyText(key);
  if (rangeEnd.length === 1 && rangeEnd[0] === 0) return ["[", start, ", <open ended>"];
  const isPrefix = naming && Buffer.from(prefixEnd(key)).equals(rangeEnd);
  return ["[", start, ", ", keyText(rangeEnd), ")", ...(isPrefix ? [" (prefix ", start, ")"] : [])];
}
