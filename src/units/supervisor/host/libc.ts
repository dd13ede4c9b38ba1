/**
 * What the supervisor needs of the C library, through koffi. Above all posix_spawn: Node forks the whole process for a child
 * and waits until it has executed, which costs the event loop 20 ms and more; this costs it a third of one.
 */
import { writeFileSync } from "node:fs";
import { errnoOf } from "../../../base/errors.ts";
import { errnoName } from "../../../host/errno.ts";
import { posixSpawn } from "../../../host/posix-spawn.ts";
import type { Watched } from "../../../host/readable-watch.ts";
import { type Datagram, DatagramReader } from "./datagram.ts";

/** Level, name and value. */
export type SocketOption = readonly [level: number, name: number, value: number];

export interface ListeningSocket {
  readonly kind: number;
  /** struct sockaddr; begins with the family. */
  readonly address: Buffer;
  readonly options: readonly SocketOption[];
  readonly backlog: number | null;
}

/** Calls that fail throw SystemCallError. */
export interface Libc {
  /** Runs a file with these descriptors as its 0, 1, 2 ... and an empty environment. Resolves with its pid. */
  spawn(path: string, argv: readonly string[], descriptors: readonly number[]): Promise<number>;
  makeFifo(path: string): void;
  /** The descriptor of an executable memory file with this content. */
  memoryExecutable(name: string, content: Buffer): number;
  /** Whether there is a child that has ended and whose status nobody has taken yet. */
  hasEndedChild(): boolean;
  /** Takes the status of a child that has ended. */
  reap(pid: number): void;
  /** Calls back once, when the process has ended; a child of ours is reaped. */
  onEnd(pid: number, ended: () => void): Watched;
  onReadable(descriptor: number, ready: () => void): Watched;
  /** A socket that is bound, and listens unless `backlog` is null. */
  listen(socket: ListeningSocket): number;
  /** Of the socket itself, whoever else has it. */
  setNonBlocking(descriptor: number, on: boolean): void;
  /** A datagram socket at a path, which tells who sends. */
  listenDatagrams(path: string): number;
  /** The next datagram; null if there is none. */
  receive(socket: number): Datagram | null;
  close(descriptor: number): void;
  /** Milliseconds since the host was started, also those that it was suspended for. */
  bootMs(): number;
}

export class SystemCallError extends Error {
  override readonly name = "SystemCallError";
  readonly errno: number;

  constructor(call: string, errno: number) {
    super(`${call}: ${errnoName(errno)}`);
    this.errno = errno;
  }
}

const noHang = 1;
/** waitid: any child; WEXITED | WNOHANG | WNOWAIT. */
const anyChild = 0;
const peekEnded = 0x0100_0005;
/** Of si_pid in siginfo_t. */
const pidOffset = 16;
const pidfdOpen = 434;
const bootClock = 7;
/** How often a process is looked at where the kernel does not tell (before Linux 5.3). */
const pollMs = 500;
const unixFamily = 1;
/** SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK */
const datagrams = 0o2004002;
const closeOnExec = 0o2000000;
/** F_DUPFD_CLOEXEC, and a number that `spawn` gives to nobody: what it passes on must not be in its own way. */
const duplicateFrom = 1030;
const passableFrom = 64;
/** F_SETFL */
const setFlags = 4;
const readWrite = 2;
const nonBlocking = 0o4000;
const MFD_CLOEXEC = 0x01;
/** Unknown before Linux 6.3, where every memory file is executable. */
const MFD_EXEC = 0x10;
const socketLevel = 1;
const passCredentials = 16;

/** Throws if koffi does not load. */
export async function openLibc(): Promise<Libc> {
  const { libc, errno, addressOf, onReadable } = await import("../../../host/libc.ts");
  const must = (call: string, result: number): number => {
    if (result < 0) throw new SystemCallError(call, errno());
    return result;
  };
  const spawn = posixSpawn(libc);
  const waitpid = libc.func("int waitpid(int, void *, int)");
  const waitid = libc.func("int waitid(int, int, void *, int)");
  const mkfifo = libc.func("int mkfifo(const char *, uint32_t)");
  const memfdCreate = libc.func("int memfd_create(const char *, unsigned int)");
  const closeDescriptor = libc.func("int close(int)");
  const systemCall = libc.func("long syscall(long, long, long)");
  const socket = libc.func("int socket(int, int, int)");
  const bind = libc.func("int bind(int, const void *, uint32_t)");
  const setsockopt = libc.func("int setsockopt(int, int, int, const void *, uint32_t)");
  const listen = libc.func("int listen(int, int)");
  const control = libc.func("int fcntl(int, int, long)");
  const gettime = libc.func("int clock_gettime(int, void *)");
  const recvmsg = libc.func("long recvmsg(int, void *, int)");
  const reader = new DatagramReader((descriptor, header) => recvmsg(descriptor, header, 0), addressOf);
  return {
    // What it starts is the launcher, which sees to signals itself.
    spawn: async (path, argv, descriptors) => {
      const pid = await spawn({ path, argv, environment: [], descriptors, freshSignals: false });
      if (pid < 0) throw new SystemCallError("posix_spawn", -pid);
      return pid;
    },
    makeFifo: (path) => void must("mkfifo", mkfifo(path, 0o600)),
    memoryExecutable: (name, content) => {
      const created = memfdCreate(name, MFD_CLOEXEC | MFD_EXEC);
      const file = created >= 0 ? created : must("memfd_create", memfdCreate(name, MFD_CLOEXEC));
      try {
        writeFileSync(file, content);
        return must("fcntl", control(file, duplicateFrom, passableFrom));
      } finally {
        closeDescriptor(file);
      }
    },
    reap: (pid) => void waitpid(pid, null, noHang),
    hasEndedChild: () => {
      const information = Buffer.alloc(128);
      return waitid(anyChild, 0, information, peekEnded) === 0 && information.readInt32LE(pidOffset) > 0;
    },
    onEnd: (pid, ended) => {
      const descriptor = systemCall(pidfdOpen, pid, 0);
      let open = true;
      const close = (): void => {
        if (!open) return;
        open = false;
        watched.close();
        if (descriptor >= 0) closeDescriptor(descriptor);
      };
      const check = (): void => {
        const reaped = waitpid(pid, null, noHang) === pid;
        // The descriptor says so of a process whose own parent never takes its status, too.
        if (!open || (descriptor < 0 && !reaped && exists(pid))) return;
        close();
        ended();
      };
      const watched = descriptor < 0 ? every(pollMs, check) : onReadable(descriptor, check);
      return { close };
    },
    onReadable,
    listen: ({ kind, address, options, backlog }) => {
      const first = must("socket", socket(address.readUInt16LE(), kind | closeOnExec, 0));
      try {
        for (const [level, name, value] of options)
          must("setsockopt", setsockopt(first, level, name, Buffer.from([value, 0, 0, 0]), 4));
        must("bind", bind(first, address, address.length));
        if (backlog !== null) must("listen", listen(first, backlog));
        return must("fcntl", control(first, duplicateFrom, passableFrom));
      } finally {
        closeDescriptor(first);
      }
    },
    setNonBlocking: (descriptor, on) =>
      void control(descriptor, setFlags, on ? readWrite | nonBlocking : readWrite),
    listenDatagrams: (path) => {
      const descriptor = must("socket", socket(unixFamily, datagrams, 0));
      const address = Buffer.from(`\0\0${path}\0`);
      address.writeUInt16LE(unixFamily);
      const yes = Buffer.from([1, 0, 0, 0]);
      try {
        must("bind", bind(descriptor, address, address.length));
        must("setsockopt", setsockopt(descriptor, socketLevel, passCredentials, yes, yes.length));
      } catch (error) {
        closeDescriptor(descriptor);
        throw error;
      }
      return descriptor;
    },
    receive: (descriptor) => reader.read(descriptor),
    close: (descriptor) => void closeDescriptor(descriptor),
    bootMs: () => {
      const time = Buffer.alloc(16);
      must("clock_gettime", gettime(bootClock, time));
      return Number(time.readBigInt64LE(0)) * 1000 + Number(time.readBigInt64LE(8)) / 1e6;
    },
  };
}

function exists(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return errnoOf(error) === "EPERM";
  }
}

function every(ms: number, run: () => void): Watched {
  const timer = setInterval(run, ms);
  timer.unref();
  return { close: () => clearInterval(timer) };
}
