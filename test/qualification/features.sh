#!/usr/bin/env bash
# features.sh: in a guest, provokes false checksum errors under each mount option, and tries the commands that the product needs.
# FAILED is a result here: several cases exist to show what does not work.
set -uo pipefail
source "$(dirname "$0")/rounds.sh"
dmesg -n 1

# begin TITLE PRIMARY_OPTIONS [STANDBY_OPTIONS]
begin() {
  echo "== $1"
  create_fs primary 400M "noatime,nodiscard,$2"
  create_fs standby 400M "noatime,nodiscard,${3:-$2}"
  btrfs -q subvolume create primary/live
  head -c 12800K /dev/urandom >primary/live/stable
  round 0 2>/dev/null
}

end() {
  echo "checksum errors in the kernel log: $(dmesg -c | grep -cE 'csum failed|checksum error')"
  remove_fs primary
  remove_fs standby
}

read_back() { sync; echo 3 >/proc/sys/vm/drop_caches; cat "$1" >/dev/null; }

provoke() {
  check "direct read into a changing buffer" unstable-buffer read primary/live/stable
  check "direct write from a changing buffer" unstable-buffer write primary/live/file
  check "read the file back" read_back primary/live/file
  check "incremental round" round 1 0
  promote
  check "scrub primary" btrfs scrub start -B primary
}

for option in datasum nodatasum nodatacow; do
  begin "$option" $option
  provoke
  end
done

begin "nodatasum added after the file was created" datasum
echo data >primary/live/file
mount -o remount,nodatasum primary
provoke
end

begin "nodatasum, and chattr on the empty file" nodatasum
touch primary/live/file
chattr +A primary/live/file
provoke
end

begin "reflinks with nodatasum" nodatasum
cp --reflink=always primary/live/{stable,clone}
check "incremental round" round 1 0
promote
end

begin "reflinks, and nodatasum added to the standby later" nodatasum datasum
mount -o remount,nodatasum standby
cp --reflink=always primary/live/{stable,clone}
check "incremental round" round 1 0
end

begin "online growth" nodatasum
device=$(findmnt -no SOURCE primary)
echo "direct I/O and sector size of the loop device: $(losetup -nO DIO,LOG-SEC "$device")"
fallocate -l 800M primary.img
check "losetup -c" losetup -c "$device"
check resize btrfs filesystem resize max primary
echo "size: $(df -m --output=size primary | tail -1) MiB, of which the image has allocated $(du -m primary.img)"
check "write beyond the old size" dd if=/dev/zero of=primary/live/large bs=1M count=420 conv=fsync
end

# Direct I/O on the loop device hands the application's buffer to the host's file system.
for attribute in -C +C; do
  create_fs host 1500M noatime
  mkdir host/images
  chattr $attribute host/images
  cd host/images
  begin "nodatasum, with the image on btrfs in a directory with chattr $attribute" nodatasum
  provoke
  end
  cd ../..
  remove_fs host
done
