# Sourced by the other scripts: btrfs on preallocated loop files, and replication rounds between two of them.
# The current directory holds NAME.img, its mount point NAME, and the logs. See docs/internals/btrfs-qualification.md.

# create_fs NAME SIZE OPTIONS
create_fs() {
  local device
  fallocate -l "$2" "$1.img"
  mkfs.btrfs -q -K ${MKFS_OPTIONS---mixed -d single -m single} "$1.img" >/dev/null
  device=$(losetup --find --show --direct-io=on "$1.img")
  mkdir -p "$1"
  mount -o "$3" "$device" "$1"
  # A busy loop device is only marked for detaching, so it disappears with the last unmount.
  losetup -d "$device"
  mkdir "$1/snapshots"
}

remove_fs() {
  umount "$1"
  rm "$1.img"
}

now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }
used_mib() { df -m --output=used "$1" | tail -1 | tr -d ' '; }
snapshots() { ls "$1/snapshots" | sort -n; }
is_low_on_space() { df --output=avail,size "$1" | awk 'NR == 2 { exit !($1 < 0.15 * $2) }'; }

# round NUMBER [PARENT]: copies primary/live to standby/snapshots/NUMBER, and appends a line to rounds.log.
round() {
  local start
  start=$(now_ms)
  btrfs -q subvolume snapshot -r primary/live "primary/snapshots/$1" || return
  btrfs -q send ${2:+-p "primary/snapshots/$2"} "primary/snapshots/$1" |
    dd bs=1M 2>dd.log | btrfs -q receive --chroot standby/snapshots || return
  sync -f standby || return
  echo "$1 $(($(now_ms) - start)) $(awk '/bytes/ { print $1 }' dd.log) $(used_mib primary) $(used_mib standby)" >>rounds.log
}

delete_snapshot() {
  local side
  for side in primary standby; do
    if [[ -e $side/snapshots/$1 ]]; then btrfs -q subvolume delete "$side/snapshots/$1"; fi
  done
}

# replicate SECONDS: one round every 5 s after round 0. Keeps one snapshot per minute while 15 % of the space is free.
replicate() {
  local end=$((SECONDS + $1)) number=0 parent=0 kept_at=-60 start side oldest
  while ((SECONDS < end)); do
    start=$(now_ms)
    if round $((++number)) $parent; then
      if ((SECONDS - kept_at >= 60)); then kept_at=$SECONDS; else delete_snapshot $parent; fi
      parent=$number
    else
      echo "$number" >>failed.log
      delete_snapshot $number
    fi
    for side in primary standby; do
      oldest=$(snapshots $side | sed -n 1p)
      if is_low_on_space $side && ((oldest != parent)); then
        btrfs -q subvolume delete "$side/snapshots/$oldest"
        echo "$side $oldest in round $number" >>evicted.log
      fi
    done
    sleep "$((start + 5000 > $(now_ms) ? start + 5000 - $(now_ms) : 0))e-3"
  done
}

# distribution COLUMN: of the incremental rounds.
distribution() {
  awk -v column="$1" '$1 > 0 { print $column }' rounds.log | sort -n |
    awk '{ v[NR] = $1 } END { print "median", v[int((NR + 1) / 2)], "p99", v[int(NR * 0.99 + 0.5)], "max", v[NR] }'
}

report_rounds() {
  touch failed.log evicted.log
  echo "full copy (round, ms, bytes, MiB used on each side): $(head -1 rounds.log)"
  echo "last round: $(tail -1 rounds.log)"
  echo "rounds: $(($(wc -l <rounds.log) - 1)) complete, $(wc -l <failed.log) failed; $(wc -l <evicted.log) snapshots evicted"
  echo "ms: $(distribution 2)"
  echo "bytes: $(distribution 3)"
  echo "MiB used on the primary: $(distribution 4); on the standby: $(distribution 5)"
}

# Compares every file of the newest snapshot on the two sides, then makes a writable snapshot of the copy.
promote() {
  local newest
  newest=$(snapshots standby | tail -1)
  check "copy equals its source" diff -rq {primary,standby}/snapshots/"$newest"
  btrfs -q subvolume snapshot "standby/snapshots/$newest" standby/live
}

scrub() {
  local side
  for side in primary standby; do
    check "scrub $side" btrfs scrub start -B $side
    check "device counters $side" btrfs device stats --check $side
  done
}

# check LABEL COMMAND...: prints the verdict, and the end of the output if the command failed.
check() {
  local output
  if output=$("${@:2}" 2>&1); then echo "ok: $1"; else echo "FAILED: $1: $(tail -8 <<<"$output")"; fi
}
