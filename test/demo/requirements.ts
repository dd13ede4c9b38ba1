/** What the demo needs of this machine. */
import { existsSync, readFileSync, statfsSync } from "node:fs";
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

const diskMb = 200;

/** By Debian package. */
const programs: Readonly<Record<string, readonly string[]>> = {
  "btrfs-progs": ["btrfs", "mkfs.btrfs"],
  busybox: ["busybox"],
  crun: ["crun"],
  dbus: ["dbus-daemon"],
  e2fsprogs: ["mkfs.ext4"],
  haproxy: ["haproxy"],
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

/** Loads the kernel modules of the hosts' disks. Returns an error message if the machine cannot have the hosts. */
export async function machineProblem(): Promise<string | undefined> {
  if ((await attempt([findProgram("unshare")!, "--mount", "--net", "true"])).code !== 0)
    return "cannot create namespaces; run the demo in a virtual machine, not in a container";
  const { bavail, bsize } = statfsSync("/tmp");
  const freeMb = Math.floor((bavail * bsize) / 1e6);
  if (freeMb < diskMb) return `/tmp has ${freeMb} MB free, and the demo needs ${diskMb} MB; free some space`;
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
