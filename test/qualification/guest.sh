#!/usr/bin/env bash
# guest.sh ROOT MEMORY_MIB SCRIPT [ARGUMENT...]: boots ROOT (from build-guest.sh) without a network device, and runs a script of
# this folder on an empty ext4 disk. CPUS and SECTOR set the number of CPUs and that disk's sector size.
# Needs qemu-system-x86, e2fsprogs and gcc.
set -euo pipefail
root=${1:?root} memory=${2:?memory} here=$(dirname "$(realpath "$0")")
work=$(mktemp -d "$root.run-XXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p tree/{bin,modules,root}
cp -r "$here" tree/job
for program in unstable-buffer memory-hog; do gcc -O1 -static -pthread -o "tree/job/$program" "$here/$program.c"; done
cp "$root/bin/busybox" tree/bin
chroot "$root" modprobe -S "$(ls "$root/lib/modules")" --show-depends -a virtio_pci virtio_blk crc32c_generic ext4 |
  awk '$1 == "insmod" && !seen[$2]++ { print $2 }' | nl -nrz | while read -r order module; do
  xz -dcf "$root$module" >"tree/modules/$order.ko"
done
cat >tree/init <<END
#!/bin/busybox sh
/bin/busybox --install -s /bin
for module in /modules/*; do insmod \$module; done
mount -t devtmpfs dev /dev
mount -t ext4 /dev/vda /root
mount -t ext4 /dev/vdb /root/mnt
cp -r /job /root
mount --move /dev /root/dev
exec switch_root /root /bin/bash -c '
  export PATH=/job:/usr/sbin:/usr/bin
  mount -t proc proc /proc; mount -t sysfs sysfs /sys; ln -s /proc/self/fd /dev/fd
  modprobe -a loop btrfs
  sysctl -q kernel.hung_task_timeout_secs=60
  echo "Linux \$(uname -rv); \$(btrfs --version | head -1)"
  cd /mnt; ${*:3}; echo "exit code \$?"
  busybox reboot -f'
END
chmod +x tree/init
(cd tree && find . | bin/busybox cpio -o -H newc >../initramfs 2>/dev/null)
mkfs.ext4 -q -b 4096 scratch.img 6G >/dev/null
qemu-system-x86_64 -accel tcg -cpu Westmere -smp "${CPUS:-2}" -m "$memory" -nodefaults -no-reboot -display none -nic none -serial stdio \
  -kernel "$root"/boot/vmlinuz-* -initrd initramfs -append 'console=ttyS0 loglevel=5 panic=-1 mitigations=off nokaslr norandmaps nowatchdog' \
  -drive "file=$root.img,format=raw,if=none,id=root,snapshot=on" -device virtio-blk-pci,drive=root \
  -drive file=scratch.img,format=raw,if=none,id=scratch,cache=unsafe \
  -device "virtio-blk-pci,drive=scratch,logical_block_size=${SECTOR:-512},physical_block_size=${SECTOR:-512}" \
  -device virtio-rng-pci </dev/null
