/** Reads and writes executables as streams, so that their size does not show in memory use. */
import { createHash } from "node:crypto";
import { open } from "node:fs/promises";
import { pipeline } from "node:stream";
import { createGunzip } from "node:zlib";
import { AgentError, errnoOf, messageOf } from "../../../base/errors.ts";
import { binarySizeText } from "../../../base/size-text.ts";
import { replaceFile } from "../../../host/replace-file.ts";
import { UpgradeError } from "../core/errors.ts";
import {
  architectureOf,
  type Executable,
  executableBytesMax,
  headBytes,
  tableOffsetOf,
} from "../core/executable.ts";

export interface ExecutableFile extends Executable {
  readonly path: string;
}

/** The running executable, even if its file has been replaced. */
export const ownExecutable = "/proc/self/exe";

/** Every release has this text many times. */
const agentMark = "/argosy/v1";
const chunkBytes = 256 * 1024;
const reasons: Readonly<Record<string, string>> = {
  ENOENT: "no such file",
  EISDIR: "it is a directory",
  EACCES: "permission denied",
  ESPIPE: "it is not a regular file",
  Z_BUF_ERROR: "it is truncated; copy or download it again",
};

/** The file's content, decompressed if it is in gzip format. Throws UpgradeError. */
export async function* contentOf(path: string): AsyncGenerator<Buffer> {
  try {
    await using file = await open(path);
    const { buffer: magic } = await file.read(Buffer.alloc(2), 0, 2, 0);
    const stored = file.createReadStream({ start: 0, autoClose: false, highWaterMark: chunkBytes });
    const isGzip = magic.readUInt16BE() === 0x1f8b;
    yield* isGzip ? pipeline(stored, createGunzip({ chunkSize: chunkBytes }), () => {}) : stored;
  } catch (cause) {
    const reason = reasons[errnoOf(cause) ?? ""] ?? messageOf(cause);
    throw new UpgradeError("upgrade.invalid", `cannot read ${path}: ${reason}`, cause);
  }
}

/** Throws UpgradeError unless the file is a whole agent. */
export async function inspectFile(path: string): Promise<ExecutableFile> {
  if (/^https?:\/\//.test(path))
    throw new UpgradeError("upgrade.invalid", `${path} is a URL; download it, and pass the file`);
  let isAgent = false;
  const executable = await inspect(path, contentOf(path), async (chunk) => {
    isAgent ||= chunk.includes(agentMark);
  });
  if (isAgent) return { path, ...executable };
  throw new UpgradeError(
    "upgrade.invalid",
    `${path} is another program; pass a release's agent-VERSION-linux-ARCH.gz`,
  );
}

/** Throws UpgradeError unless the files are whole executables for different architectures. */
export async function inspectFiles(paths: readonly string[]): Promise<ExecutableFile[]> {
  const files: ExecutableFile[] = [];
  for (const path of paths) {
    const file = await inspectFile(path);
    const other = files.find(({ architecture }) => architecture === file.architecture);
    if (other) {
      const problem = `${other.path} and ${path} are both for ${file.architecture}`;
      throw new UpgradeError("upgrade.invalid", `${problem}; pass one file per architecture`);
    }
    files.push(file);
  }
  return files;
}

/** The file gets its name only if it is a whole executable with this checksum. Throws UpgradeError, and what `chunks` throws. */
export async function saveExecutable(
  path: string,
  sha256: string,
  chunks: AsyncIterable<Buffer>,
): Promise<void> {
  try {
    await replaceFile(
      path,
      async (file) => {
        const received = await inspect("the received file", chunks, (chunk) => file.writeFile(chunk));
        if (received.sha256 !== sha256)
          throw new UpgradeError("upgrade.invalid", "the received file has a wrong SHA-256; try again");
        await file.chmod(0o755);
      },
      { mode: 0o700, directoryMode: 0o700 },
    );
  } catch (error) {
    if (error instanceof AgentError) throw error;
    const isWrite = (error as NodeJS.ErrnoException).path !== undefined || errnoOf(error) === "ENOSPC";
    throw isWrite
      ? new UpgradeError("upgrade.conflict", `cannot write ${path} (${errnoOf(error)})`, error)
      : new UpgradeError("upgrade.unavailable", `the transfer failed (${messageOf(error)})`, error);
  }
}

async function inspect(
  name: string,
  chunks: AsyncIterable<Buffer>,
  write?: (chunk: Buffer) => Promise<void>,
): Promise<Executable> {
  const hash = createHash("sha256");
  let [head, table] = [Buffer.alloc(0), Buffer.alloc(0)];
  let bytes = 0;
  for await (const chunk of chunks) {
    if (bytes < headBytes) head = Buffer.concat([head, chunk.subarray(0, headBytes - bytes)]);
    const from = tableOffsetOf(head) + table.length - bytes;
    if (table.length < headBytes && from >= 0 && tableOffsetOf(head) > 0)
      table = Buffer.concat([table, chunk.subarray(from, from + headBytes - table.length)]);
    bytes += chunk.length;
    if (bytes > executableBytesMax)
      throw new UpgradeError(
        "upgrade.invalid",
        `${name} is larger than ${binarySizeText(executableBytesMax)}`,
      );
    hash.update(chunk);
    await write?.(chunk);
  }
  return { architecture: architectureOf(name, head, bytes, table), sha256: hash.digest("hex"), bytes };
}
