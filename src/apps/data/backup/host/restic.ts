/** The restic commands that backups need, for releases from 0.14 on. Methods reject with ServiceError. */
import { glob, rm } from "node:fs/promises";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { jsonOrNull } from "../../../../base/json.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import { DiskReserveError, guardSpace } from "../../../../host/disk-reserve.ts";
import { type Access, locationOf } from "../core/repository.ts";
import { pendingTag, type Snapshot } from "../core/snapshots.ts";
import { type Invocation, type ResticHost, runRestic } from "./restic-process.ts";

export interface SaveOptions {
  readonly tags: readonly string[];
  readonly host: string;
  readonly time: number;
  /** Called with each further number of bytes. */
  readonly progress: (bytes: number) => void;
  readonly signal?: AbortSignal;
}

/** A dump command may work for long before it prints anything. */
const stallMs = { query: 30_000, transfer: 3 * 60_000, input: 30 * 60_000 } as const;
const idsPerCommand = 500;

export class Restic {
  readonly #access: Access;
  readonly #host: ResticHost;
  readonly #signal: AbortSignal;

  constructor(access: Access, host: ResticHost, signal: AbortSignal) {
    this.#access = access;
    this.#host = host;
    this.#signal = signal;
  }

  async init(): Promise<void> {
    await this.#text(["init"]);
  }

  async repositoryId(): Promise<string> {
    return (await this.#json<{ id: string }>(["cat", "config"])).id;
  }

  async snapshots(): Promise<Snapshot[]> {
    return (await this.#json<Snapshot[] | null>(["snapshots"])) ?? [];
  }

  /**
   * Saves the directory `name` in `parentDirectory` as /NAME, which keeps its own owner and mode too. Returns the ID of the pending
   * snapshot. Without a `parent`, every file is read.
   */
  saveDirectory(
    parentDirectory: string,
    name: string,
    options: SaveOptions & { readonly parent: string | null; readonly isLive?: boolean },
  ): Promise<string> {
    return this.#save([options.parent ? `--parent=${options.parent}` : "--force", "--", name], options, {
      directory: { path: parentDirectory, mode: "ro" },
      stallMs: stallMs.transfer,
      mayBeIncomplete: options.isLive ?? false,
    });
  }

  saveStream(input: AsyncIterable<Uint8Array>, fileName: string, options: SaveOptions): Promise<string> {
    return this.#save(["--stdin", `--stdin-filename=${fileName}`], options, {
      input,
      stallMs: stallMs.input,
    });
  }

  /** Gives pending snapshots their final tags, and thereby new IDs. restic ignores IDs that it does not find. */
  async commit(ids: readonly string[], tags: readonly string[]): Promise<void> {
    await this.#text(["tag", `--remove=${pendingTag}`, `--add=${tags.join()}`, "--", ...ids]);
  }

  async forget(ids: readonly string[]): Promise<void> {
    for (let at = 0; at < ids.length; at += idsPerCommand)
      await this.#text(["forget", "--", ...ids.slice(at, at + idsPerCommand)], stallMs.transfer);
  }

  async prune(): Promise<void> {
    await this.#text(["prune", "--quiet", "--cleanup-cache"], stallMs.transfer);
  }

  /** Checks that all data of every snapshot exists, and reads the packs of `subset`, such as 2/8. It bypasses the cache. */
  async check(subset?: string): Promise<void> {
    await this.#text(
      ["check", "--quiet", ...(subset ? [`--read-data-subset=${subset}`] : [])],
      stallMs.transfer,
    );
  }

  async packCount(): Promise<number> {
    let count = 0;
    const read: Invocation["read"] = async (output) => {
      for await (const chunk of output.setEncoding("utf8")) count += chunk.split("\n").length - 1;
    };
    await this.#run({ args: ["list", "packs", "--no-lock", "--quiet"], stallMs: stallMs.transfer, read });
    return count;
  }

  /** Removes the locks that are over 30 minutes old, or whose process on this host has ended. A running restic renews its lock. */
  async removeStaleLocks(): Promise<void> {
    await this.#text(["unlock"]);
  }

  /** Takes no lock, so that neither a stale lock nor a read-only repository prevents it. */
  async restore(snapshot: string, target: string, progress: (bytes: number) => void): Promise<void> {
    const hasSparse = (await this.#text(["restore", "--help"])).includes("--sparse");
    let reported = 0;
    await this.#writing(target, {
      args: ["restore", "--no-lock", "--quiet", "--target=.", ...(hasSparse ? ["--sparse"] : []), snapshot],
      directory: { path: target, mode: "rw" },
      stallMs: stallMs.transfer,
      read: async (output) => void (await output.toArray()),
      // restic 0.14 reports no progress of a restore.
      onWritten(total) {
        progress(total - reported);
        reported = total;
      },
    });
  }

  /** Prints one file of a snapshot. What `read` receives is complete only if this resolves. */
  dump(snapshot: string, fileName: string, read: (output: Readable) => Promise<void>): Promise<void> {
    const args = ["dump", "--no-lock", "--quiet", snapshot, `/${fileName}`];
    return this.#run({ args, stallMs: stallMs.transfer, read });
  }

  async #save(
    source: readonly string[],
    { tags, host, time, progress, signal }: SaveOptions,
    invocation: Omit<Invocation, "args" | "signal" | "read">,
  ): Promise<string> {
    const date = new Date(time).toISOString().slice(0, 19).replace("T", " ");
    const labels = [`--tag=${[pendingTag, ...tags].join()}`, `--host=${host}`, `--time=${date}`];
    let [id, bytes, position] = ["", 0, ""];
    const read: Invocation["read"] = async (output, advanced) => {
      const lines = createInterface({ input: output });
      output.once("close", () => lines.close());
      for await (const line of lines) {
        const {
          snapshot_id,
          files_done,
          total_files,
          bytes_done = 0,
          total_bytes_processed,
        } = jsonOf(line) ?? {};
        const done = Math.max(bytes, total_bytes_processed ?? bytes_done);
        if (position !== `${files_done} ${total_files} ${done}`) advanced();
        progress(done - bytes);
        [id, bytes, position] = [snapshot_id ?? id, done, `${files_done} ${total_files} ${done}`];
      }
    };
    const backup = { ...invocation, args: ["backup", "--json", ...labels, ...source], read };
    const location = locationOf(this.#access.repository);
    await (location.type === "directory"
      ? this.#writing(location.path, backup, signal)
      : this.#run(backup, signal));
    if (/^[0-9a-f]{8,64}$/.test(id)) return id;
    throw unavailable("restic did not report the ID of its snapshot; use restic 0.14 or later");
  }

  async #json<Value>(args: readonly string[]): Promise<Value> {
    const value = jsonOf(await this.#text([...args, "--json", "--no-lock", "--quiet"]));
    if (value !== undefined) return value;
    throw unavailable(`the output of restic ${args[0]} is not JSON; use restic 0.14 or later`);
  }

  async #text(args: readonly string[], limitMs: number = stallMs.query): Promise<string> {
    let text = "";
    const read: Invocation["read"] = async (output) => {
      for await (const chunk of output.setEncoding("utf8")) text += chunk;
    };
    await this.#run({ args, stallMs: limitMs, read });
    return text;
  }

  /** Stops restic before it fills the disk of `directory`, which may be the store's too. */
  #writing(
    directory: string,
    invocation: Omit<Invocation, "signal">,
    signal: AbortSignal = this.#signal,
  ): Promise<void> {
    return guardSpace({ directory, signal }, (guarded) => this.#run(invocation, guarded)).catch(
      async (error: unknown) => {
        if (!(error instanceof DiskReserveError)) throw error;
        if (invocation.args[0] === "backup") await removePartialPacks(directory).catch(() => {});
        throw unavailable(error.message);
      },
    );
  }

  #run(invocation: Omit<Invocation, "signal">, signal: AbortSignal = this.#signal): Promise<void> {
    return runRestic(this.#access, { ...invocation, signal }, this.#host);
  }
}

/** restic leaves them when it is stopped, and its prune does not see them. */
async function removePartialPacks(repository: string): Promise<void> {
  for await (const path of glob("data/*/*-tmp-*", { cwd: repository }))
    await rm(`${repository}/${path}`, { force: true });
}

function jsonOf(text: string): ReturnType<typeof JSON.parse> {
  return jsonOrNull(text.slice(Math.max(0, text.search(/[[{]/)))) ?? undefined;
}
