/**
 * Writes what `node --experimental-sea-config` writes, without a code cache (SeaSerializer in Node's src/node_sea.cc). The format changes
 * between Node's releases, and a Mac cannot run the pinned one. test/package/cross-build.test.ts compares the two.
 */
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { root } from "./platform.ts";

interface SeaConfig {
  readonly main: string;
  readonly assets: Readonly<Record<string, string>>;
  readonly execArgv: readonly string[];
}

const magic = 0x143da20;
const flags = { noWarning: 1, hasAssets: 8, hasExecArgv: 16 } as const;

export function seaBlob({ main, assets, execArgv }: SeaConfig): Buffer {
  // The last byte stays 0, which is `execArgvExtension: "none"`.
  const header = Buffer.alloc(9);
  header.writeUInt32LE(magic);
  header.writeUInt32LE(flags.noWarning | flags.hasAssets | flags.hasExecArgv, 4);
  return Buffer.concat([
    header,
    ...file(main, main),
    size(Object.keys(assets).length),
    ...Object.entries(assets).flatMap(([name, path]) => file(name, path)),
    size(execArgv.length),
    ...execArgv.flatMap((word) => withSize(Buffer.from(word))),
  ]);
}

function file(name: string, path: string): Buffer[] {
  return [Buffer.from(name), readFileSync(resolve(root, path))].flatMap(withSize);
}

function withSize(bytes: Buffer): Buffer[] {
  return [size(bytes.length), bytes];
}

function size(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(BigInt(value));
  return bytes;
}
