/**
 * A leveldb table read for damage: every block has a checksum that leveldb, as the `level` package opens it, does not look at.
 * A flipped bit would be served as a value, or as a row that is not there.
 *
 *     data blocks | filter block | block of filters' places | index block | footer, 48 bytes
 *     block: contents | u8 compression | u32 masked CRC-32C of both
 *     index block: entries (shared, own and value length as variable numbers, key, value = place of a block) | u32 restart ... | u32 restarts
 */
import { crc32c } from "../../../host/crc32c.ts";
import { unmasked } from "./audit-log.ts";
import type { RowPacker } from "./packed-rows.ts";
import { VarintReader } from "./varint-reader.ts";

const footerBytes = 48;
const blockTrailerBytes = 5;
const magic = Buffer.from("57fb808b247547db", "hex");

interface Place {
  readonly offset: number;
  readonly size: number;
}

/** The offset at which the table is damaged, or null. `packer` gets its rows. */
export function auditTable(bytes: Buffer, packer?: RowPacker): number | null {
  const footerAt = bytes.length - footerBytes;
  if (footerAt < 0 || !bytes.subarray(-8).equals(magic)) return Math.max(0, footerAt);
  const reader = new VarintReader(bytes.subarray(footerAt));
  const filters = placeFrom(reader);
  const index = placeFrom(reader);
  let checked = 0;
  for (const place of [filters, index]) {
    const block = blockAt(bytes, place, footerAt);
    if (block === null) return place.offset || footerAt;
    checked += place.size + blockTrailerBytes;
    // An older release compressed blocks; what such a one points to is left to leveldb.
    if (block.compressed) {
      packer?.fail();
      continue;
    }
    const places = placesIn(block.contents);
    if (places === null) return place.offset;
    for (const each of places) {
      const data = blockAt(bytes, each, footerAt);
      if (data === null) return each.offset;
      checked += each.size + blockTrailerBytes;
      if (place !== index) continue;
      if (data.compressed) packer?.fail();
      else packer?.addBlock(data.contents);
    }
  }
  return checked > footerAt ? 0 : null;
}

function blockAt(
  bytes: Buffer,
  { offset, size }: Place,
  end: number,
): { contents: Buffer; compressed: boolean } | null {
  const at = offset + size;
  if (!(at + blockTrailerBytes <= end)) return null;
  if (unmasked(bytes.readUInt32LE(at + 1)) !== crc32c(0, bytes.subarray(offset, at + 1))) return null;
  return { contents: bytes.subarray(offset, at), compressed: bytes[at] !== 0 };
}

/** The places in the values of an index block. */
function placesIn(block: Buffer): Place[] | null {
  if (block.length < 4) return null;
  const end = block.length - 4 - 4 * block.readUInt32LE(block.length - 4);
  if (end < 0) return null;
  const places: Place[] = [];
  const reader = new VarintReader(block.subarray(0, end));
  while (!reader.done) {
    reader.number();
    const keyBytes = reader.number();
    const valueBytes = reader.number();
    const value = reader.raw(keyBytes) === null ? null : reader.raw(valueBytes);
    if (value === null) return null;
    places.push(placeFrom(new VarintReader(value)));
  }
  return places;
}

function placeFrom(reader: VarintReader): Place {
  return { offset: reader.number(), size: reader.number() };
}
