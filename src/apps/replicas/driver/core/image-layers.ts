/** What podman records about the files of a layer, and when they are compared with the disk. */

export interface LayerFile {
  /** As the layer's archive has it. In latin1, any bytes of a name survive. */
  readonly name: string;
  /** 0 for all but regular files. */
  readonly size: number;
  /** CRC-64 in base64. */
  readonly checksum: string | null;
}

/** One line of a layer's file list (https://github.com/vbatts/tar-split). Null if it describes no file. Throws SyntaxError. */
export function parseLayerFile(line: string): LayerFile | null {
  if (!line.startsWith('{"type":1,')) return null;
  const { name = "", name_raw: raw, size = 0, payload = null } = JSON.parse(line);
  const bytes = raw ? Buffer.from(raw, "base64") : Buffer.from(name);
  return { name: bytes.toString("latin1"), size, checksum: payload };
}

/** With the ISO polynomial, the low half of every entry is zero. */
const crcTable = Int32Array.from(
  { length: 256 },
  (_, byte) => (byte << 24) ^ (byte << 23) ^ (byte << 21) ^ (byte << 20),
);

/** CRC-64/GO-ISO in base64. */
export function crc64(chunks: Iterable<Uint8Array>): string {
  let [high, low] = [-1, -1];
  for (const chunk of chunks)
    for (let at = 0; at < chunk.length; at++) {
      const entry = crcTable[(low ^ chunk[at]!) & 0xff]!;
      low = (low >>> 8) | (high << 24);
      high = (high >>> 8) ^ entry;
    }
  const sum = Buffer.alloc(8);
  sum.writeInt32BE(~high, 0);
  sum.writeInt32BE(~low, 4);
  return sum.toString("base64");
}

export type CheckDepth = "sizes" | "checksums";

/**
 * `passed` is the deepest check that the image has passed since the agent started. A power cut nearly always leaves short files, and
 * sizes are cheap to compare. Checksums read the whole image, so a crash loop causes that only once.
 */
export function nextCheck(passed: CheckDepth | undefined, hasFailed: boolean): CheckDepth | null {
  if (!hasFailed) return passed ? null : "sizes";
  return passed === "checksums" ? "sizes" : "checksums";
}
