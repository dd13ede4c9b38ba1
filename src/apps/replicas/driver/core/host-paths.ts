/**
 * What to do about a host path that a container mounts and the host lacks. Docker creates a directory, which breaks the host and every
 * later mount if a file belongs there.
 */
import { isBelow } from "../../../spec/model/mounts.ts";
import type { VolumeSpec } from "../../../spec/model/spec.ts";

/** Files that describe the host. Not every distribution has each, and an image has its own or needs none. */
const hostFiles = [
  "/etc/timezone",
  "/etc/localtime",
  "/etc/TZ",
  "/etc/machine-id",
  "/var/lib/dbus/machine-id",
  "/etc/hostname",
  "/etc/os-release",
  "/etc/lsb-release",
];
const socketName = /\.(sock|socket)$/;
const kernelDirectories = ["/dev", "/proc", "/sys"];

/** A directory at such a path is left over from a container engine, and counts as missing. */
export function isHostFile(source: string): boolean {
  return hostFiles.includes(source);
}

/** Whether the container starts without the mount if the path is missing. A directory in its place would be of no use either. */
export function isDispensable({ source, create }: VolumeSpec): boolean {
  if (isHostFile(source)) return true;
  const isOfKernel = kernelDirectories.some((each) => isBelow(source, each)) && !isBelow(source, "/dev/shm");
  return create === true && (socketName.test(source) || isOfKernel);
}
