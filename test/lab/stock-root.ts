/**
 * A Debian 13 root file system with the distribution's default configuration, for lab hosts. mmdebstrap builds it once per machine,
 * from the mirror that apt uses. Docker, HAProxy, ufw and firewalld are installed but not started.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { attempt } from "./command.ts";

const packages =
  `systemd-sysv systemd-resolved dbus podman crun catatonit nftables iptables docker.io docker-cli ufw firewalld
  haproxy busybox-static iproute2 iputils-ping curl procps mount libstdc++6 libatomic1`.split(/\s+/);

/** These would change the kernel and the /dev that a lab host shares with this machine. */
const maskedUnits = `systemd-sysctl systemd-modules-load systemd-binfmt systemd-pstore systemd-random-seed
  systemd-tmpfiles-setup-dev systemd-tmpfiles-setup-dev-early getty.target timers.target`.split(/\s+/);

/** Builds the root at $1. */
const script = `set -eu
test ! -e "$1" || exit 0
rm -rf --one-file-system "$1.part"
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | head -1)
mmdebstrap --mode=root --variant=essential --include=${packages.join()} \\
  --aptopt='Acquire::Check-Valid-Until "false"' --dpkgopt=force-unsafe-io \\
  --dpkgopt='path-exclude=/usr/share/'{man,locale,doc}'/*' trixie "$1.part" "deb \${mirror:-http://deb.debian.org/debian} trixie main"
cd "$1.part"
ln -sf ../run/systemd/resolve/stub-resolv.conf etc/resolv.conf
systemctl --root="$PWD" mask ${maskedUnits.join(" ")}
find etc/systemd/system -type l | grep -iE 'haproxy|firewalld|docker|containerd|podman|e2scrub' | xargs rm
mv "$1.part" "$1"`;

const key = createHash("sha256").update(script).digest("hex").slice(0, 16);
export const stockRoot: string = join(homedir(), ".cache", "argosy-test", "debian-13", key);

/** Builds the root unless it is cached. Returns why it is not available, or undefined. */
export async function stockRootSkipReason(): Promise<string | undefined> {
  if (existsSync(stockRoot)) return undefined;
  if (process.getuid?.() !== 0) return "building the Debian 13 root needs root";
  if (!existsSync("/usr/bin/mmdebstrap")) return "the Debian 13 root needs the package mmdebstrap";
  mkdirSync(dirname(stockRoot), { recursive: true });
  // Concurrent tests wait for one build. With a mount namespace, an interrupted build leaves no mounts behind.
  const exclusively = ["flock", `${stockRoot}.lock`, "unshare", "--mount"];
  const { code, stderr } = await attempt([...exclusively, "bash", "-c", script, "bash", stockRoot]);
  if (code === 0) return undefined;
  return `cannot build the Debian 13 root: ${stderr.trim().split("\n").slice(-5).join("; ")}`;
}
