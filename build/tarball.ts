/** Writes an npm package without the system's tar, whose options differ between Linux and macOS. */
import assert from "node:assert";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";

const blockBytes = 512;
const nameBytesMax = 100;
const modifiedAt = Date.UTC(2000, 0) / 1000;

/** The files of `directory` below `package/`. The same files give the same archive. */
export function tarballOf(directory: string): Buffer {
  const blocks = readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((name) => statSync(join(directory, name)).isFile())
    .sort()
    .flatMap((name) => {
      const content = readFileSync(join(directory, name));
      const padding = Buffer.alloc(-content.length & (blockBytes - 1));
      return [headerOf(`package/${name}`, content.length), content, padding];
    });
  return gzipSync(Buffer.concat([...blocks, Buffer.alloc(2 * blockBytes)]));
}

/** The ustar header of a regular file (tar(5)). */
function headerOf(name: string, bytes: number): Buffer {
  assert(Buffer.byteLength(name) <= nameBytesMax, `${name} is too long for a tar header`);
  const octal = (value: number, digits: number): string => `${value.toString(8).padStart(digits, "0")}\0`;
  const header = Buffer.alloc(blockBytes);
  header.write(name);
  header.write(octal(0o644, 7) + octal(0, 7) + octal(0, 7) + octal(bytes, 11) + octal(modifiedAt, 11), 100);
  header.fill(" ", 148, 156).write("0", 156);
  header.write("ustar\x0000", 257);
  const checksum = header.reduce((sum, byte) => sum + byte, 0);
  header.write(octal(checksum, 6), 148);
  return header;
}
