/** Fills staged directories, from another host or from a user's archive. */
import { chmod, chown, lstat, opendir, stat } from "node:fs/promises";
import { pipeline, Readable } from "node:stream";
import { setTimeout } from "node:timers/promises";
import { createGunzip } from "node:zlib";
import { errnoOf } from "../../../../base/errors.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { RequestOf } from "./requests.ts";
import type { Call } from "./respond.ts";
import { runScript } from "./run-script.ts";
import { removeScript, unpackScript } from "./scripts.ts";
import { type DiskModules, digestOf } from "./sender.ts";

type Staged = RequestOf<"import">;

/** No archive gives its root this mode, so it shows that the archive had no entry for it. */
const unsetMode = 0o1000;
const syncPauseMs = 500;
const sampledEntries = 1000;

export async function receiveRemoved(staged: Staged, call: Call, modules: DiskModules): Promise<undefined> {
  await runScript(removeScript, [await modules.directories.stage(staged, staged.generation)], call, modules);
}

export async function receiveChanged(
  request: RequestOf<"receive-changed">,
  call: Call,
  modules: DiskModules,
): Promise<undefined> {
  const options = { isFresh: request.isFull, bytes: request.bytes, signal: call.signal };
  await modules.directories.fill(request, request.generation, options, (path, signal) => {
    // Otherwise tar creates some links last, which changes the times of their directories. The chroot makes this safe.
    const args = [path, "--absolute-names"];
    const unpacked = runScript(unpackScript, args, { ...call, signal, isStrict: false }, modules);
    return whileSyncing(unpacked, path, signal, modules);
  });
}

/** The kernel would write little before the end of the transfer, and the disk's time would add to the network's. */
async function whileSyncing(
  work: Promise<void>,
  path: string,
  signal: AbortSignal,
  { directories }: DiskModules,
): Promise<void> {
  const ended = work.then(() => true);
  const pause = (): Promise<boolean> => Promise.race([ended, setTimeout(syncPauseMs, false, { ref: false })]);
  // The caller's own sync reports any failure.
  while (!(await pause())) await Promise.race([ended, directories.sync(path, signal).catch(() => {})]);
}

export async function digestStaged(staged: Staged, call: Call, modules: DiskModules): Promise<string> {
  return digestOf(
    modules.directories.sidePath(staged, { kind: "staged", generation: staged.generation }),
    staged,
    call,
    modules,
  );
}

export async function importArchive(
  staged: Staged,
  { signal, input }: Call,
  modules: DiskModules,
): Promise<undefined> {
  await modules.directories.fill(
    staged,
    staged.generation,
    { isFresh: true, signal },
    async (path, guarded) => {
      await chmod(path, unsetMode);
      await runScript(
        unpackScript,
        [path],
        { signal: guarded, input: input && decompressed(input), isStrict: false },
        modules,
      );
      if (((await stat(path)).mode & 0o7777) === unsetMode) await takeAfterEntries(path);
    },
  );
}

async function* decompressed(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const chunks = input[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < 2) {
    const { done, value } = await chunks.next();
    if (done) break;
    head = Buffer.concat([head, value]);
  }
  async function* whole(): AsyncGenerator<Buffer> {
    yield head;
    yield* { [Symbol.asyncIterator]: () => chunks };
  }
  if (head[0] !== 0x1f || head[1] !== 0x8b) return yield* whole();
  try {
    yield* pipeline(
      Readable.from(whole(), { objectMode: false }),
      createGunzip({ chunkSize: 64 * 1024 }),
      () => {},
    );
  } catch (error) {
    if (!errnoOf(error)?.startsWith("Z_")) throw error;
    throw new ServiceError(
      "services.invalid",
      "the compressed archive is truncated or damaged; send it again",
    );
  }
}

/** A database must own its directory, and PostgreSQL refuses one that others can read. So the root is no more open than its entries. */
async function takeAfterEntries(path: string): Promise<void> {
  let owner = { uid: 0, gid: 0 };
  let modes = 0;
  let count = 0;
  for await (const { name } of await opendir(path, { encoding: "latin1" })) {
    const entry = await lstat(Buffer.concat([Buffer.from(`${path}/`), Buffer.from(name, "latin1")]));
    if (owner.uid === 0) owner = entry;
    if (!entry.isSymbolicLink()) modes |= entry.mode;
    if (++count === sampledEntries) break;
  }
  await chown(path, owner.uid, owner.gid);
  await chmod(path, modes === 0 || modes & 0o007 ? 0o755 : modes & 0o070 ? 0o750 : 0o700);
}
