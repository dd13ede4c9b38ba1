/**
 * Snapshot files and streams, damaged in any way: found, never taken for good, never more held than is there. The oracle is what was
 * written: a file that proves itself has exactly those rows.
 */
import fs from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { crc32c } from "../../src/base/crc32c.ts";
import { LevelError } from "../../src/store/storage/level/errors.ts";
import { decodeStream } from "../../src/store/storage/level/stream-format.ts";
import { realSnapshotDisk } from "../../src/store/storage/snapshot/disk.ts";
import { SnapshotFileError } from "../../src/store/storage/snapshot/errors.ts";
import { SnapshotFile } from "../../src/store/storage/snapshot/snapshot-file.ts";
import type { SeededRandom } from "../support/random.ts";
import { bytesOf, metaAt, openFiles, rowsIn, streamOf } from "../unit/store/storage/snapshot/support.ts";
import { corpus, fuzz, mutated } from "./support.ts";

const rows = 60;

/** The places of the stream's frames, from what stands in front of them. */
function framesOf(stream: Buffer): { at: number; end: number }[] {
  const frames: { at: number; end: number }[] = [];
  for (let at = 0; at < stream.length; ) {
    const end = at + 8 + stream.readUInt32LE(at);
    frames.push({ at, end });
    at = end;
  }
  return frames;
}

/** Damage that knows the format: frames lost, doubled, swapped, spliced from another stream, lengths that lie, checksums made right again. */
function structured(random: SeededRandom, stream: Buffer, other: Buffer): Buffer {
  const parts = framesOf(stream).map(({ at, end }) => Buffer.from(stream.subarray(at, end)));
  const foreign = framesOf(other).map(({ at, end }) => other.subarray(at, end));
  const at = random.below(parts.length);
  switch (random.below(6)) {
    case 0:
      parts.splice(at, 1);
      break;
    case 1:
      parts.splice(at, 0, parts[random.below(parts.length)]!);
      break;
    case 2:
      parts.reverse();
      break;
    case 3:
      parts[at] = Buffer.from(random.pick(foreign));
      break;
    case 4:
      parts[at]!.writeUInt32LE([0, 1, 0x7fff_ffff, 0xffff_ffff, 64 << 20][random.below(5)]!, 0);
      break;
    default: {
      // A body changed and its own checksum made right: the chain behind it is not.
      const part = parts[at]!;
      part[8 + random.below(part.length - 8)]! ^= 1 << random.below(8);
      part.writeUInt32LE(crc32c(0, part.subarray(8)), 4);
    }
  }
  return Buffer.concat(parts);
}

/** The rows, or the code of the refusal. Other errors, and memory beyond what came, fail the case. */
async function decoded(bytes: Buffer, random: SeededRandom): Promise<string> {
  async function* cut(): AsyncGenerator<Buffer> {
    for (let at = 0; at < bytes.length; ) {
      const end = at + 1 + random.below(3000);
      yield bytes.subarray(at, end);
      at = end;
    }
  }
  const found: string[] = [];
  try {
    for await (const part of decodeStream(cut())) {
      if (part.type === "head") found.push(`at ${part.appliedIndex}`);
      else for (const [key, value] of part.rows) found.push(`${Buffer.from(key)}=${Buffer.from(value)}`);
    }
    return found.join("\n");
  } catch (error) {
    if (!(error instanceof LevelError)) throw error;
    return error.code;
  }
}

async function whole(index: number): Promise<Buffer> {
  const parts: Buffer[] = [];
  for await (const part of streamOf(index, rows)) parts.push(part);
  return Buffer.concat(parts);
}

test("a damaged stream is refused, or was not changed", async (t) => {
  const [good, other] = [await whole(100), await whole(101)];
  const wanted = await decoded(good, { below: () => 2999 } as unknown as SeededRandom);
  let refused = 0;
  for (const { name, bytes } of corpus("snapshot-stream")) {
    t.match(
      await decoded(bytes, { below: () => 0 } as unknown as SeededRandom),
      "level.stream-damaged",
      name,
    );
  }
  const cases = await fuzz(1500, async (random) => {
    const bytes = random.chance(0.5) ? mutated(random, good, other) : structured(random, good, other);
    const found = await decoded(bytes, random);
    if (found === wanted && bytes.equals(good)) return;
    if (found !== "level.stream-damaged")
      throw new Error(`taken for good: ${bytes.toString("hex").slice(0, 200)}`);
    refused++;
  });
  t.ok(refused > cases / 2, `${refused} of ${cases} were damage`);
});

test("a damaged file is refused, and of one being received only the good part is kept", async (t) => {
  const directory = t.testdir();
  const files = await openFiles(join(directory, "made"));
  const file = await files.make(metaAt(100), streamOf(100, rows), 0);
  const good = await bytesOf(file);
  const other = await bytesOf(
    await (await openFiles(join(directory, "other"))).make(metaAt(101), streamOf(101, rows), 0),
  );
  const path = join(directory, "damaged.snap");
  const receiver = await openFiles(join(directory, "receiver"));
  const identity = { ...metaAt(100), bytes: file.bytes, checksum: file.checksum };
  const cases = await fuzz(300, async (random) => {
    const bytes = mutated(random, good, other);
    fs.writeFileSync(path, bytes);
    const proven = await provenAt(path);
    if (proven !== null && !bytes.equals(good)) throw new Error("a damaged file proves itself");
    if (proven !== null) await rowsIn(proven);
    // The same bytes as what an interrupted transfer left: what is kept of them is the beginning of the file.
    let incoming = await receiver.incoming(identity);
    await incoming.suspend();
    fs.writeFileSync(incoming.path, bytes);
    incoming = await receiver.incoming(identity);
    const { offset } = incoming;
    if (!bytes.subarray(0, offset).equals(good.subarray(0, offset))) throw new Error("damage was kept");
    await incoming.append(good.subarray(offset));
    await rowsIn(await incoming.finish());
    await incoming.remove();
  });
  t.ok(cases > 0);
});

/** The file if it proves itself, or null. */
async function provenAt(path: string): Promise<SnapshotFile | null> {
  try {
    const file = await SnapshotFile.open(path, realSnapshotDisk);
    await file.prove();
    return file;
  } catch (error) {
    if (error instanceof SnapshotFileError) return null;
    throw error;
  }
}
