/** The commands that install podman without prompts. Each fails at once if another process holds one of its locks. */

export interface PackageManager {
  /** Fetches the package lists. It fails if any source does, so the installation is tried regardless. */
  readonly refresh?: string;
  readonly install: string;
  /** For standbys. It may fail, because some distributions have no btrfs. */
  readonly installBtrfs: string;
  readonly lockedExitCode?: number;
  /** For locks that have no exit code of their own. The commands run in the C locale. */
  readonly lockedMessage?: RegExp;
}

const packages = "podman nftables catatonit";
const apt = "LC_ALL=C DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 NEEDRESTART_MODE=l apt-get -q";
/** Otherwise dpkg prompts if the image already has a file such as /etc/nftables.conf. */
const keepConfiguration = "-o DPkg::Options::=--force-confdef -o DPkg::Options::=--force-confold";

/** By the name of the program. */
export const packageManagers: Readonly<Record<string, PackageManager>> = {
  "apt-get": {
    refresh: `${apt} update`,
    // apt's own timeout covers neither the lock of the lists nor that of the archives.
    install: `${apt} -y -o DPkg::Lock::Timeout=0 ${keepConfiguration} install ${packages}`,
    installBtrfs: `${apt} -y -o DPkg::Lock::Timeout=0 ${keepConfiguration} install btrfs-progs`,
    lockedMessage: /Could not get lock|locked by another process/,
  },
  dnf: {
    install: `LC_ALL=C dnf -y --setopt=exit_on_lock=True install ${packages}`,
    installBtrfs: "LC_ALL=C dnf -y --setopt=exit_on_lock=True install btrfs-progs",
    lockedExitCode: 200,
    lockedMessage: /Failed to obtain rpm transaction lock|transaction lock .*temporarily unavailable/,
  },
  zypper: {
    install: `zypper --non-interactive install ${packages}`,
    installBtrfs: "zypper --non-interactive install btrfsprogs",
    lockedExitCode: 7,
  },
  pacman: {
    install: `LC_ALL=C pacman -S --needed --noconfirm ${packages}`,
    installBtrfs: "LC_ALL=C pacman -S --needed --noconfirm btrfs-progs",
    lockedMessage: /unable to lock database/,
  },
};

export function isLocked(manager: PackageManager, exitCode: number, output: string): boolean {
  if (exitCode === 0) return false;
  return exitCode === manager.lockedExitCode || (manager.lockedMessage?.test(output) ?? false);
}
