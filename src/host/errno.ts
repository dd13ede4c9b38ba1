/** Linux error numbers and their names. */

/** The numbers that this program tells apart (asm-generic/errno-base.h; the same on x86-64 and arm64). */
export const errno = {
  EPERM: 1,
  ENOENT: 2,
  ESRCH: 3,
  EINTR: 4,
  EAGAIN: 11,
  EACCES: 13,
  EEXIST: 17,
  ENODEV: 19,
  EINVAL: 22,
  EOPNOTSUPP: 95,
  EAFNOSUPPORT: 97,
  EADDRNOTAVAIL: 99,
  ENETUNREACH: 101,
  ENOBUFS: 105,
  EHOSTUNREACH: 113,
} as const;

const names = new Map<number, string>([
  ...Object.entries(errno).map(([name, value]): [number, string] => [value, name]),
  [16, "EBUSY"],
]);

/** `EEXIST`, or `errno 71` for one without a name here. */
export function errnoName(value: number): string {
  return names.get(value) ?? `errno ${value}`;
}
