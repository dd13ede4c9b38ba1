/** The system calls that running a program takes, through koffi. */
import { type PosixSpawn, posixSpawn } from "../posix-spawn.ts";
import type { Watched } from "../readable-watch.ts";

const closeOnExec = 1;
const pipeCloseOnExec = 0o2000000;
const setPipeSize = 1031;
const pipeBytes = 2 ** 20;
const pidfdOpen = 434;

export interface ChildCalls {
  readonly spawn: PosixSpawn;
  /** A file in memory without a name; the caller closes it. Negative if there is none to be had. */
  memoryFile(): number;
  /** The reading and the writing end, which the caller closes. Null if there are no descriptors left. */
  pipe(): [number, number] | null;
  /** Takes the wait status of a child that has ended: null while it runs, -1 if somebody else took it. */
  reap(pid: number): number | null;
  /** Calls back when the child may have ended; does not keep the process alive. Null if this kernel cannot tell (before Linux 5.3). */
  onEnd(pid: number, ended: () => void): Watched | null;
}

/** Throws if koffi does not load. */
export async function openChildCalls(): Promise<ChildCalls> {
  const { libc, onReadable } = await import("../libc.ts");
  const create = libc.func("int memfd_create(const char *, uint32_t)");
  const pipe2 = libc.func("int pipe2(void *, int)");
  const fcntl = libc.func("int fcntl(int, int, int)");
  const waitpid = libc.func("int waitpid(int, void *, int)");
  const systemCall = libc.func("long syscall(long, long, long)");
  const closeDescriptor = libc.func("int close(int)");
  return {
    spawn: posixSpawn(libc),
    memoryFile: () => create("argosy", closeOnExec),
    pipe() {
      const ends = new Int32Array(2);
      if (pipe2(ends, pipeCloseOnExec) !== 0) return null;
      // With the default of 64 KiB, the two processes take turns. A failure only costs speed.
      fcntl(ends[0]!, setPipeSize, pipeBytes);
      return [ends[0]!, ends[1]!];
    },
    reap(pid) {
      const status = Buffer.alloc(4);
      const result = waitpid(pid, status, 1);
      if (result === 0) return null;
      return result === pid ? status.readInt32LE(0) : -1;
    },
    onEnd(pid, ended) {
      const descriptor = systemCall(pidfdOpen, pid, 0);
      if (descriptor < 0) return null;
      const watched = onReadable(descriptor, ended);
      return {
        close() {
          watched.close();
          closeDescriptor(descriptor);
        },
      };
    },
  };
}

/** How often a child is polled where the kernel cannot report its end. */
const pollMs = 20;
/** Where the kernel reports the end, the timer only keeps the process alive. */
const keepAliveMs = 60_000;

/** Reaps the child. See waitpid(2). */
export function waitStatusOf(pid: number, calls: ChildCalls): Promise<number> {
  return new Promise((resolve) => {
    const look = (): void => {
      const status = calls.reap(pid);
      if (status === null) return;
      watched?.close();
      clearInterval(poll);
      resolve(status);
    };
    const watched = calls.onEnd(pid, look);
    const poll = setInterval(look, watched ? keepAliveMs : pollMs);
  });
}
