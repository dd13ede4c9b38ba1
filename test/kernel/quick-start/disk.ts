/**
 * The disk of a freshly rented Debian 13 host: the cloud kernel, systemd-networkd, sshd and a sudo user, but no podman. It is built once
 * per machine and security module, from the mirror that apt uses.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { must } from "../../lab/command.ts";

export type SecurityModule = "apparmor" | "selinux";

/** Each lab has its own network namespace, so all can use the address that is on the disk. */
export const subnet = "10.79.254";
export const guestName = "guest";
export const guestIp = `${subnet}.100`;
export const sudoUser = "admin";

const buildTimeoutMs = 3_600_000;

/** Without auditd, denials go to the kernel's log, which drops most of a burst. */
const packages =
  `linux-image-cloud-amd64 tiny-initramfs kmod udev systemd-sysv systemd-resolved dbus libpam-systemd
  openssh-server sudo ca-certificates curl iproute2 procps needrestart auditd`.split(/\s+/);

/** Libraries and helpers of podman, which would take minutes to install under emulation. */
const preinstalled = "libgpgme11t64,libglib2.0-0t64,libsubid5,libnftables1,iptables,dbus-user-session";

const securityPackages = { apparmor: "apparmor", selinux: "selinux-basics,selinux-policy-default" };

/** The guest cannot reach a mirror, so its apt gets a local repository of these packages and their dependencies. */
const addRepository = `mkdir -p "$1/srv/debian/partial"
for names in "podman nftables catatonit" runc; do
  APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get -qq --download-only --no-install-recommends -o Dir::Cache::archives="$1/srv/debian" install $names
done
cd "$1/srv/debian"
for file in *.deb; do
  name=$(dpkg-deb --field "$file" Package).deb
  mv "$file" "$name"
  dpkg-deb --field "$name"
  printf "Filename: ./%s\\nSize: %s\\nSHA256: %.64s\\n\\n" "$name" "$(stat -c %s "$name")" "$(sha256sum "$name")"
done >Packages`;

/** Runs in the guest's root. */
const configure = `echo ${guestName} >/etc/hostname
printf "127.0.0.1 localhost\\n${guestIp} ${guestName}\\n" >/etc/hosts
printf "[Match]\\nName=en*\\n[Network]\\nAddress=${guestIp}/24\\nGateway=${subnet}.254\\n" >/etc/systemd/network/10-lan.network
ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
systemctl enable systemd-networkd
echo "deb [trusted=yes] file:/srv/debian ./" >/etc/apt/sources.list
useradd --create-home --shell /bin/bash ${sudoUser}
install -d -o ${sudoUser} /home/${sudoUser}/.ssh
install -o ${sudoUser} -m 600 /root/.ssh/authorized_keys /home/${sudoUser}/.ssh
echo "${sudoUser} ALL=(ALL) NOPASSWD:ALL" >/etc/sudoers.d/${sudoUser}
mount -t proc proc /proc
systemd-machine-id-setup
/usr/lib/systemd/systemd-update-done
if [ -d /etc/selinux/default ]; then
  sed -i s/^SELINUX=.*/SELINUX=enforcing/ /etc/selinux/config
  setfiles -m -F -e /proc /etc/selinux/default/contexts/files/file_contexts /
fi
umount /proc`;

const bootstrap = (
  security: SecurityModule,
) => `mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | head -1)
mmdebstrap --mode=root --variant=minbase --include=${packages.join()},${preinstalled},${securityPackages[security]} \\
  --aptopt='Acquire::Check-Valid-Until "false"' --dpkgopt=force-unsafe-io --customize-hook='set -e; ${addRepository}' \\
  trixie root "deb \${mirror:-http://deb.debian.org/debian} trixie main"
ssh-keygen -q -t ed25519 -N "" -f key
install -D -m 600 key.pub root/root/.ssh/authorized_keys
chroot root sh -ec '${configure}'
echo "${guestIp} $(cat root/etc/ssh/ssh_host_ed25519_key.pub)" >known_hosts
cp root/boot/vmlinuz-* vmlinuz
mkfs.ext4 -q -E lazy_itable_init=0 -d root disk.img 16G
rm -rf --one-file-system root`;

const guide = readFileSync(new URL("../../../docs/reference/platforms.md", import.meta.url), "utf8");
const policyCommands = /### SELinux on Debian.*?```sh\n(.*?)```/s.exec(guide)[1];

/** Runs the guide's commands on a copy of the disk, because an emulated CPU would compile the policy for many minutes. */
const extendPolicy = (stock: string) => `cp -a --sparse=always ${stock}/. .
mkdir root
mount -o loop disk.img root
mount -t proc proc root/proc
chroot root sh -e <<'GUIDE'
cd /root
${policyCommands}
setfiles -m -F /etc/selinux/default/contexts/files/file_contexts /etc/selinux /var/lib/selinux /root
GUIDE
umount --recursive root`;

/** Returns a directory with `disk.img`, `vmlinuz`, and the `key` and `known_hosts` for ssh. */
export async function buildDisk(security: SecurityModule): Promise<string> {
  const stock = await cachedDirectory(bootstrap(security));
  return security === "selinux" ? cachedDirectory(extendPolicy(stock)) : stock;
}

/** Runs the commands in an empty directory, unless they have run before, and returns that directory. */
async function cachedDirectory(commands: string): Promise<string> {
  const script = `set -eu
test ! -e "$1" || exit 0
rm -rf --one-file-system "$1.part"
mkdir "$1.part"
cd "$1.part"
${commands}
mv "$1.part" "$1"`;
  const key = createHash("sha256").update(script).digest("hex").slice(0, 16);
  const directory = join(homedir(), ".cache", "argosy-test", "guest-disks", key);
  if (existsSync(directory)) return directory;
  mkdirSync(dirname(directory), { recursive: true });
  // Concurrent tests wait for one build. With a mount namespace, an interrupted build leaves no mounts behind.
  const exclusively = ["flock", `${directory}.lock`, "unshare", "--mount"];
  await must([...exclusively, "bash", "-c", script, "bash", directory], { timeout: buildTimeoutMs });
  return directory;
}
