/**
 * The shell script that turns a fresh set of namespaces into a host: a copy-on-write view of this machine's files as its
 * root, its own /proc, /sys, /run, /tmp, /dev/shm and cgroup tree, its own name and machine id; then the init becomes process 1.
 */
import { resolve } from "node:path";
import process from "node:process";
import { volumesDirectory } from "../../src/apps/spec/model/volumes.ts";
import { stockRoot } from "./stock-root.ts";

/**
 * This checkout, which hosts see at the same path, read-only: it may lie where the overlay or the host's own file systems
 * hide it (/tmp, another mount), and no host's start may clean it away.
 */
const project = resolve(import.meta.dirname, "../..");

/** A directory of the host that is not on overlayfs, so that it can hold the layers of containers. */
export const diskPath = "/mnt/disk";
/** The same directory on all hosts of a lab, like an NFS mount. */
export const sharedPath = "/mnt/shared";

/** Process 1 of a host: a real systemd, or a bare program that only reaps. */
export type Init = "systemd" | "reaper";

/** The files of a host: this machine's, or those of stock-root.ts. */
export type System = "local" | "debian-13";

const initWords: Record<Init, string> = {
  systemd: "/lib/systemd/systemd --unit=multi-user.target",
  reaper: "sleep infinity",
};

/**
 * Removes the generators and boot-time units that no test uses. They cost CPU time at each boot, and at each reload of systemd,
 * which every replica causes. It must run after pivot_root, where no symbolic link leads to this machine's files.
 */
const trimSystemd = `rm -rf /lib/systemd/system-generators
find /lib/systemd/system/*.target.wants -type l ! -name '*dbus*' ! -name 'systemd-journal*' ! -name systemd-tmpfiles-setup.service \\
  ! -name systemd-user-sessions.service ! -name systemd-sysctl.service -delete`;

/** Only the network's settings belong to a host's namespaces. The others would change this machine's kernel. */
const limitSysctl = `mkdir -p /etc/systemd/system/systemd-sysctl.service.d
printf '[Service]\\nExecStart=\\nExecStart=/lib/systemd/systemd-sysctl --prefix=/net\\n' >/etc/systemd/system/systemd-sysctl.service.d/lab.conf`;

/** bash reads this file whenever its input is a socket, as it is under `exec`. Version managers in it take a second, and can leave a lock. */
const removeShellSettings = "rm -f /root/.bashrc";

/** The kernel's log is this machine's: every host would store all of it at each boot, and every later message of every lab. */
const skipKernelLog = `mkdir -p etc/systemd/journald.conf.d
printf '[Journal]\\nReadKMsg=no\\n' >etc/systemd/journald.conf.d/lab.conf`;

/** A user namespace may mount /proc only while one mount of it has no file covered, so a second one is added, as systemd-nspawn does. */
const newBootId = `mkdir -p .proc
mount -t proc proc .proc
cat proc/sys/kernel/random/uuid >run/boot_id
mount --bind run/boot_id proc/sys/kernel/random/boot_id`;

/**
 * Set by the test runner, and not by benchmarks. Hosts without a drive share this machine's file system, where one host's fsync waits for
 * the large writes of all other tests. They never lose a write, so their root can ignore fsync.
 */
const skipsSyncs = process.env.TEST_LAB_VOLATILE === "1";

export interface HostScriptOptions {
  readonly name: string;
  /** 32 hexadecimal digits. */
  readonly machineId: string;
  /** Directory on this machine that has the mount point `root`. */
  readonly base: string;
  /** Directory on this machine for everything that the host writes. */
  readonly files: string;
  /** Directory on this machine for `volumesDirectory`, if that is on a drive of its own. */
  readonly volumes?: string | undefined;
  readonly init: Init;
  readonly system: System;
  /** Lines of /etc/hosts. */
  readonly hosts: readonly string[];
}

/** The script, for `sh`, to be run as the first process of new mount, pid, net, uts, ipc and cgroup namespaces. */
export function hostScript(options: HostScriptOptions): string {
  const { name, machineId, base, files, volumes, init, system, hosts } = options;
  const hasDrive = files !== base;
  const volatile = skipsSyncs && !hasDrive ? "volatile," : "";
  const isStock = system !== "local";
  // On the first boot only, so that services enabled on the host start after a reboot.
  const disableServices = `grep -qs ${machineId} etc/machine-id || rm -rf etc/systemd/system/*.wants etc/systemd/system/*.requires`;
  // The layers of containers cannot be stored on overlayfs.
  const mountStorage = `mkdir -p ${files}/disk/containers ${files}/disk/docker var/lib/containers/storage var/lib/docker
mount --bind ${files}/disk/containers var/lib/containers/storage
mount --bind ${files}/disk/docker var/lib/docker`;
  return `set -eu
mount --make-rprivate /
mkdir -p ${files}/upper ${files}/scratch
rm -rf ${files}/scratch/work/incompat/volatile
mount -t overlay overlay -o ${volatile}lowerdir=${isStock ? stockRoot : "/"},upperdir=${files}/upper,workdir=${files}/scratch ${base}/root
cd ${base}/root
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -t tmpfs tmpfs run
${newBootId}
mount -t tmpfs tmpfs tmp
mkdir -p ".${project}"
mount --bind "${project}" ".${project}"
mount -o remount,bind,ro ".${project}"
mkdir -p .${diskPath} .${sharedPath} ${files}/disk ${base}/../shared
mount --bind ${files}/disk .${diskPath}
mount --bind ${base}/../shared .${sharedPath}
${volumes ? `mkdir -p ${volumes} .${volumesDirectory}; mount --bind ${volumes} .${volumesDirectory}` : ""}
mount --rbind /dev dev
mount -t tmpfs tmpfs dev/shm
mount -t cgroup2 none sys/fs/cgroup
${isStock ? mountStorage : ""}
mkdir -p old
pivot_root . old
umount -l /old
# From here on, no absolute link leads to this machine's files.
hostname ${name}
${isStock ? "" : disableServices}
${skipKernelLog}
mkdir -p -m 1777 var/tmp
rm -f etc/hostname etc/hosts
echo ${name} >etc/hostname
echo ${machineId} >etc/machine-id
cat >etc/hosts <<'END'
${hosts.join("\n")}
END
${removeShellSettings}
${isStock ? "mount --make-rshared /" : ""}
${!isStock && init === "systemd" ? trimSystemd : ""}
${init === "systemd" ? limitSysctl : ""}
${hasDrive ? "sync --file-system /" : ""}
ip link set lo up
exec env -i container=lab PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin ${initWords[init]}
`;
}
