/**
 * Network namespaces of the calling thread. `within` runs something synchronous in another one: sockets opened there stay there, and
 * /proc/sys/net is that of the thread.
 *
 * In an agent this is used on a thread of its own (thread.ts), so the event loop's thread never leaves the host's namespace, whatever
 * fails. And if the way back fails, which the kernel gives no reason for, the thread must not go on: `stranded` ends it.
 */
import { closeSync, openSync, statfsSync, statSync } from "node:fs";
import { errnoOf } from "../../../base/errors.ts";
import { errnoName } from "../../../host/errno.ts";
import { cniError } from "../../core/cni/errors.ts";
import type { NamespaceCalls } from "./calls.ts";

/** CLONE_NEWNET */
const networkKind = 0x40000000;
/** NSFS_MAGIC, the file system of namespaces. */
const namespaceFiles = 0x6e736673;

/** An open namespace. */
export interface Namespace {
  readonly path: string;
  readonly fd: number;
}

export class Namespaces {
  readonly #calls: NamespaceCalls;
  readonly #stranded: () => never;
  /** Where the thread came from: that of the process' first thread. */
  readonly host: Namespace;

  constructor(modules: { calls: NamespaceCalls; stranded: () => never }) {
    this.#calls = modules.calls;
    this.#stranded = modules.stranded;
    const path = "/proc/self/ns/net";
    this.host = { path, fd: openSync(path, "r") };
  }

  /**
   * The container's namespace behind a path, or null if it is gone. So it is where the path leads to the host's own: /proc/PID/ns/net does when the
   * number has gone to another process, and a DEL would take the host's eth0. `viaPid` sees the path where this process has other mounts. The
   * caller closes it.
   */
  open(path: string, viaPid: number | null): Namespace | null {
    const paths = viaPid === null ? [path] : [path, `/proc/${viaPid}/root${path}`];
    for (const candidate of paths) {
      try {
        // What is left of a namespace in a place without its mount is an empty file.
        if (statfsSync(candidate).type !== namespaceFiles) continue;
        return this.#isHost(candidate) ? null : { path, fd: openSync(candidate, "r") };
      } catch (error) {
        if (errnoOf(error) !== "ENOENT" && errnoOf(error) !== "ENOTDIR") throw error;
      }
    }
    return null;
  }

  #isHost(path: string): boolean {
    return statSync(path).ino === statSync(this.host.path).ino;
  }

  close(namespace: Namespace): void {
    closeSync(namespace.fd);
  }

  /** Runs `work` in the namespace. It must not wait for anything: what follows an await would run in the host's again. */
  within<Result>(namespace: Namespace, work: () => Result): Result {
    if (this.#calls.setns(namespace.fd, networkKind) !== 0)
      throw cniError("unknownContainer", `cannot enter ${namespace.path}: ${errnoName(this.#calls.errno())}`);
    try {
      return work();
    } finally {
      if (this.#calls.setns(this.host.fd, networkKind) !== 0) this.#stranded();
    }
  }
}
