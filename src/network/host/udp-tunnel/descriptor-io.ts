/** read(2) and write(2) for the tunnel's thread. Unlike node:fs, they do not throw when a descriptor has no data. */
import { libc } from "../../../host/libc.ts";

export const EAGAIN = 11;

type Transfer = (fd: number, bytes: Uint8Array, length: number) => number;

export const read: Transfer = libc.func("int read(int, void *, size_t)");
export const write: Transfer = libc.func("int write(int, const void *, size_t)");
