/** Pseudo-terminals. See ioctl_tty(2); the numbers are the same on x64 and arm64. */
import { closeSync, constants, fstatSync, openSync, writeSync } from "node:fs";
import { type Readable, Writable } from "node:stream";
import { ReadStream } from "node:tty";
import { errnoOf, messageOf } from "../../../../base/errors.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import { libc } from "../../../../host/libc.ts";
import type { Size } from "../core/protocol.ts";
import { O_PATH } from "./processes.ts";

const TIOCSPTLCK = 0x40045431;
const TIOCGPTPEER = 0x5441;
const TIOCSWINSZ = 0x5414;
const O_CLOEXEC = 0o2000000;
const terminalMajors = { first: 136, last: 143 } as const;
const retryMs = 10;

const ioctlWithData = libc.func("int ioctl(int, unsigned long, void *)");
const ioctlWithValue = libc.func("int ioctl(int, unsigned long, long)");

export interface Terminal {
  /** For the child. The caller closes it. */
  readonly peer: number;
  readonly input: Writable;
  /** Fails with EIO when no process has the peer open. Destroying it closes the terminal. */
  readonly output: Readable;
  resize(size: Size): void;
}

export function openTerminal(size: Size): Terminal {
  const { master, peer } = openPair();
  const output = new ReadStream(master);
  // libuv would block the event loop on a full terminal.
  const write = (bytes: Buffer, done: () => void): void => {
    let written = 0;
    try {
      if (!output.destroyed) written = writeSync(master, bytes);
    } catch (error) {
      if (errnoOf(error) !== "EAGAIN") written = bytes.length;
    }
    if (written === bytes.length || output.destroyed) done();
    else setTimeout(write, written > 0 ? 0 : retryMs, bytes.subarray(written), done);
  };
  setSize(master, size);
  return {
    peer,
    output,
    input: new Writable({ write: (bytes, _encoding, done) => write(bytes, done) }),
    resize: (next) => output.destroyed || setSize(master, next),
  };
}

/** Sizes the terminal that a container's process has. Older versions of crun do not pass a new size on to it. */
export function setSizeInContainer(pid: number, size: Size): void {
  const opened: number[] = [];
  try {
    // The container decides where the link leads, so it is opened only once it is known to be a terminal.
    opened.push(openSync(`/proc/${pid}/fd/0`, O_PATH));
    const stat = fstatSync(opened[0]!);
    const major = (stat.rdev >> 8) & 0xfff;
    if (!stat.isCharacterDevice() || major < terminalMajors.first || major > terminalMajors.last) return;
    opened.push(openSync(`/proc/self/fd/${opened[0]}`, constants.O_NOCTTY | constants.O_NONBLOCK));
    setSize(opened[1]!, size);
  } catch {
    // The process has ended, or has closed its input.
  } finally {
    for (const descriptor of opened) closeSync(descriptor);
  }
}

function setSize(descriptor: number, { rows, columns }: Size): void {
  ioctlWithData(descriptor, TIOCSWINSZ, Uint16Array.of(rows, columns, 0, 0));
}

function openPair(): { master: number; peer: number } {
  const flags = constants.O_RDWR | constants.O_NOCTTY;
  let master = -1;
  try {
    master = openSync("/dev/ptmx", flags | constants.O_NONBLOCK);
    ioctlWithData(master, TIOCSPTLCK, Int32Array.of(0));
    const peer = ioctlWithValue(master, TIOCGPTPEER, flags | O_CLOEXEC);
    if (peer < 0) throw new Error("its peer cannot be opened");
    return { master, peer };
  } catch (error) {
    if (master >= 0) closeSync(master);
    throw unavailable(`cannot open a terminal (${messageOf(error)}); pass -T`);
  }
}
