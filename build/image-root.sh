#!/bin/sh
# image-root.sh DIRECTORY: assembles the root file system of the container image. It holds dist/agent, nft, their shared
# libraries, the CA bundle, their licences and a few empty directories.
set -eu
root=$1
agent=$(dirname "$0")/../dist/agent

mkdir -p "$root/usr/bin" "$root/data" "$root/tmp" "$root/etc" "$root/run" "$root/var"
chmod 1777 "$root/tmp"
ln -s ../run "$root/var/run"
cp "$agent" "$root/usr/bin/agent"
libraries=$(ldd "$agent" /usr/sbin/nft | grep -o '/[^ ]* (0x' | cut -d ' ' -f 1 | sort -u)
# The checksum addon needs librt, which lies beside libc.
libraries="$libraries $(dirname "$(echo "$libraries" | grep -m 1 '/libc\.so')")/librt.so.1"
cp -L --parents /usr/sbin/nft /etc/protocols /etc/ssl/certs/ca-certificates.crt $libraries "$root"
install -D -m 644 "$(dirname "$agent")/LICENSES.txt" "$root/usr/share/doc/argosy/copyright"
# dpkg knows a library under /lib or under /usr/lib, so the patterns match both.
owners=$(realpath $libraries | sed 's|^/usr||; s|^|*|' | xargs dpkg-query --search)
for package in nftables netbase ca-certificates $(echo "$owners" | grep -v '^diversion' | cut -d : -f 1 | sort -u); do
  install -D -m 644 "/usr/share/doc/$package/copyright" "$root/usr/share/doc/$package/copyright"
done
cp -RL --parents /usr/share/common-licenses "$root"
printf '127.0.0.1 localhost\n::1 localhost\n' >"$root/etc/hosts"
printf 'root:x:0:0:root:/:/usr/bin/agent\n' >"$root/etc/passwd"
