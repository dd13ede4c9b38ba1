#!/usr/bin/env bash
# postgres.sh DIR [SECONDS] [MOUNT_OPTIONS] [SCALE]: replicates PostgreSQL under pgbench on this kernel, then checks the copy.
# Needs root, btrfs-progs, postgresql-15 and 24 GiB in DIR, which the postgres user must be able to enter.
set -euo pipefail
[[ ${UNSHARED:-} ]] || UNSHARED=1 exec unshare --mount --propagation private bash "$0" "$@"
source "$(dirname "$0")/rounds.sh"
seconds=${2:-1800} options=${3:-noatime,nodiscard,nodatasum,flushoncommit} scale=${4:-320}
mkdir -p "${1:?directory}" && cd "$1"
export PATH=/usr/lib/postgresql/15/bin:$PATH PGHOST=$PWD/socket PGUSER=postgres

as_postgres() { setpriv --reuid postgres --regid postgres --init-groups "$@"; }
start() { as_postgres pg_ctl -s -w -t 900 -D "$1/live/pg" -l "socket/$1.log" -o "-h '' -k $PGHOST" start; }
stop() { as_postgres pg_ctl -s -w -t 900 -D "$1/live/pg" stop; }

balances_agree() {
  psql -Atc "select count(distinct total) = 1 and (select count(*) from pgbench_accounts) = $scale * 100000 from (
    select sum(abalance) total from pgbench_accounts union all select sum(tbalance) from pgbench_tellers union all
    select sum(bbalance) from pgbench_branches union all select sum(delta) from pgbench_history) sums" | grep -x t
}

cleanup() {
  for side in primary standby; do stop $side 2>/dev/null || true; remove_fs $side; done
}
trap cleanup EXIT

for side in primary standby; do create_fs $side 12G "$options"; done
btrfs -q subvolume create primary/live
install -d -o postgres -m 700 socket primary/live/pg
as_postgres initdb --data-checksums -A trust -D primary/live/pg >/dev/null
start primary
pgbench -i -q -s "$scale" 2>/dev/null
echo "data: $(du -sm primary/live/pg)"
round 0

# The load outlasts the rounds, so the last snapshot is taken in the middle of writes.
pgbench -n -c 4 -R 200 -T $((seconds + 10)) -P 60 >pgbench.log 2>&1 &
replicate "$seconds"
report_rounds
btrfs filesystem usage -m primary
# Reading sets hint bits, which rewrites most pages. Old snapshots would leave no space for that.
for side in primary standby; do
  for old in $(snapshots $side | head -n -1); do btrfs -q subvolume delete "$side/snapshots/$old"; done
  btrfs filesystem sync $side
done
if wait $!; then
  echo "transactions on the primary: $(psql -Atc 'select count(*) from pgbench_history')"
  check "balances on the primary" balances_agree
else
  echo "FAILED: pgbench"
fi
tail -9 pgbench.log
stop primary || true

promote
# Both sides share one PID namespace here, so the process named in the copy may still exist.
rm standby/live/pg/postmaster.pid
began=$(now_ms)
start standby
echo "recovery: $(($(now_ms) - began)) ms"
echo "transactions on the copy: $(psql -Atc 'select count(*) from pgbench_history')"
check "balances on the copy" balances_agree
check pg_amcheck pg_amcheck --install-missing --heapallindexed postgres
stop standby
check pg_checksums as_postgres pg_checksums --check -D standby/live/pg
scrub
