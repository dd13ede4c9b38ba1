#!/usr/bin/env bash
# build-guest.sh SUITE ROOT: a Debian root with that release's kernel, btrfs-progs and MariaDB. Needs root and mmdebstrap.
set -euo pipefail
suite=${1:?suite} root=${2:?directory}
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | sed -n 1p)
mmdebstrap --mode=root --variant=apt --dpkgopt=force-unsafe-io --aptopt='Acquire::Check-Valid-Until "false"' \
  --include=linux-image-amd64,tiny-initramfs,kmod,mount,busybox-static,btrfs-progs,mariadb-server,procps,e2fsprogs \
  "$suite" "$root" "$mirror"
# Loading the rows takes minutes under emulation, so it happens here.
mkdir "$root/var/lib/bank"
chroot "$root" mariadbd --no-defaults --user=root --datadir=/var/lib/bank --innodb-log-file-size=16M --bootstrap <<'SQL'
create database bank;
use bank;
create table accounts (id int primary key, balance int, filler char(200)) charset latin1;
create table history (id serial, account int, delta int, key (account));
insert into accounts select seq, 0, 'x' from seq_1_to_100000;
SQL
mkfs.ext4 -q -d "$root" "$root.img" 3G
