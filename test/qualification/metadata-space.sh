#!/usr/bin/env bash
# metadata-space.sh DIR [balance]: shows that btrfs can run out of metadata space while df reports free space.
# Needs root and 1 GiB in DIR.
set -uo pipefail
[[ ${UNSHARED:-} ]] || UNSHARED=1 exec unshare --mount --propagation private bash "$0" "$@"
source "$(dirname "$0")/rounds.sh"
mkdir -p "${1:?directory}" && cd "$1" || exit
create_fs primary 1G noatime,nodiscard,nodatasum
trap 'remove_fs primary' EXIT
btrfs -q subvolume create primary/live

report() {
  sync -f primary
  echo "== $1: df reports $(df -m --output=avail primary | tail -1) MiB available"
  btrfs filesystem usage -m primary | grep -E 'Device unallocated|^(Data|Metadata),'
}

# Assigns all space to data block groups, then frees a third of each.
count=0
while fallocate -l 8M primary/live/large$count 2>/dev/null; do count=$((count + 1)); done
seq -f primary/live/large%g 0 3 $count | xargs rm -f
report "after deleting"
if [[ ${2:-} ]]; then
  check balance btrfs balance start -dusage=80 primary
  report "after the balance"
fi

# Files this small are stored in the metadata.
printf -v content %2000s
count=0
while ((count < 30000)) && echo "$content" >primary/live/small$count; do count=$((count + 1)); done
check snapshot btrfs subvolume snapshot -r primary/live primary/snapshots/0
report "after $count small files"
