#!/usr/bin/env bash
# mariadb.sh SECONDS MOUNT_OPTIONS [hog]: in a guest, replicates MariaDB with direct I/O, then checks both sides.
set -euo pipefail
source "$(dirname "$0")/rounds.sh"
seconds=${1:?seconds} options=${2:?mount options} hog=${3:-}

sql() { mariadb --no-defaults -S /tmp/socket -NB "$@"; }

start() {
  mariadbd --no-defaults --user=root --datadir="$PWD/$1/live/db" --socket=/tmp/socket --skip-networking --skip-grant-tables \
    --innodb-flush-method=O_DIRECT --innodb-buffer-pool-size=12M --innodb-log-file-size=16M \
    --key-buffer-size=1M --aria-pagecache-buffer-size=2M 2>>"$1.log" &
  server=$!
  until sql -e 'select 1' &>/dev/null; do
    kill -0 $server || { tail "$1.log"; exit 1; }
    sleep 1
  done
}

stop() { kill $server && wait $server; }

direct_files() {
  local fd
  for fd in /proc/$server/fd/*; do
    if (($(awk '/^flags/ { print $2 }' "${fd/fd/fdinfo}") & 040000)); then basename "$(readlink "$fd")"; fi
  done 2>/dev/null | xargs
}

deposit() {
  sql bank --delimiter=// -e "begin not atomic
    declare deadline int default unix_timestamp() + $1;
    while unix_timestamp(sysdate()) < deadline do
      set @account = 1 + floor(rand() * 100000), @delta = floor(rand() * 1000) - 500;
      start transaction;
      update accounts set balance = balance + @delta where id = @account;
      insert into history (account, delta) values (@account, @delta);
      commit;
    end while;
  end"
}

tables_are_valid() { sql bank -e 'check table accounts, history extended' | grep -c 'status.OK' | grep -x 2; }

# Each account's balance equals the sum of its history.
balances_agree() {
  sql bank -e 'select count(*) = 100000 and sum(balance <> coalesce(total, 0)) = 0
    from accounts left join (select account id, sum(delta) total from history group by account) sums using (id)' | grep -x 1
}

check_database() {
  echo "transactions on the $1: $(sql bank -e 'select count(*) from history')"
  check "CHECK TABLE on the $1" tables_are_valid
  check "balances on the $1" balances_agree
}

for side in primary standby; do create_fs $side 1G "$options"; done
btrfs -q subvolume create primary/live
cp -r /var/lib/bank primary/live/db
start primary
echo "MariaDB $(sql -e 'select version()'), $options; open with O_DIRECT: $(direct_files)"
round 0

clients=()
for _ in 1 2 3 4; do
  deposit $((seconds + 10)) &
  clients+=($!)
done
if [[ $hog ]]; then
  choom -n 1000 -- timeout $((seconds + 10)) sh -c 'while :; do memory-hog; done' &
fi
replicate "$seconds"
grep MemAvailable /proc/meminfo
for client in "${clients[@]}"; do wait "$client" || echo "FAILED: client"; done
grep -E '^(pgscan_direct|pgscan_kswapd|oom_kill) ' /proc/vmstat | xargs
cat /proc/pressure/memory
report_rounds
check_database primary
stop

promote
start standby
check_database copy
stop
scrub
echo "kernel errors: $(dmesg | grep -cE 'csum failed|checksum error|blocked for more|BTRFS (error|critical)|WARNING:|BUG:' || true)"
