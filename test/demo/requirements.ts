/** What the demo needs of this machine. */
import { existsSync, readFileSync } from "node:fs";
import { attempt } from "../lab/command.ts";

/** The search path of the lab's hosts, which run this machine's programs. */
export const programDirectories = [
  "/usr/local/sbin",
  "/usr/local/bin",
  "/usr/sbin",
  "/usr/bin",
  "/sbin",
  "/bin",
];

/** By Debian package. */
const programs: Readonly<Record<string, readonly string[]>> = {
  "btrfs-progs": ["btrfs", "mkfs.btrfs"],
  busybox: ["busybox"],
  crun: ["crun"],
  dbus: ["dbus-daemon"],
  e2fsprogs: ["mkfs.ext4"],
  iproute2: ["ip"],
  mount: ["mount", "losetup"],
  nftables: ["nft"],
  podman: ["podman"],
  systemd: ["systemctl"],
  "util-linux": ["nsenter", "setpriv", "unshare"],
};

export function findProgram(name: string): string | undefined {
  return programDirectories.map((directory) => `${directory}/${name}`).find((path) => existsSync(path));
}

/** An error message that names the missing programs, or undefined. */
export function missingPrograms(): string | undefined {
  const isMissing = (name: string): boolean => findProgram(name) === undefined;
  const packages = Object.keys(programs).filter((name) => programs[name]!.some(isMissing));
  if (packages.length === 0) return undefined;
  const names = Object.values(programs).flat().filter(isMissing);
  return `these programs are missing: ${names.join(", ")}. On Debian or Ubuntu, install them as root with:

  apt-get update && apt-get install -y --no-install-recommends ${packages.join(" ")}`;
}

/** Loads the kernel modules of the hosts' disks. Returns an error message if the kernel lacks one. */
export async function missingKernelFeatures(): Promise<string | undefined> {
  const lists = (type: string): boolean => readFileSync("/proc/filesystems", "utf8").includes(`\t${type}\n`);
  const checks = {
    btrfs: () => lists("btrfs"),
    overlay: () => lists("overlay"),
    loop: () => existsSync("/dev/loop-control"),
  };
  for (const [module, isLoaded] of Object.entries(checks)) {
    if (!isLoaded()) await attempt([findProgram("modprobe") ?? "modprobe", module]);
    if (!isLoaded())
      return `the kernel module ${module} is not available; run the demo in a Debian or Ubuntu virtual machine`;
  }
  return undefined;
}
