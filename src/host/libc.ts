/**
 * The C library of the process, through koffi. Loading the addon takes about 13 ms and can fail, so the main thread imports this module
 * with `await import()` at the point of use.
 */
import koffi, { type LibraryHandle } from "koffi";
import { type Watched, watchReadable } from "./readable-watch.ts";

export const libc: LibraryHandle = koffi.load(null);

/** The errno of this thread's last call through `libc`. */
export function errno(): number {
  return koffi.errno();
}

/** The address of a buffer, for a pointer field of a struct. */
export function addressOf(bytes: Uint8Array): bigint {
  return koffi.address(bytes);
}

/** Calls `ready` in each event-loop iteration in which `descriptor` is readable. Does not keep the process alive. */
export function onReadable(descriptor: number, ready: () => void): Watched {
  return watchReadable(koffi, descriptor, ready);
}
