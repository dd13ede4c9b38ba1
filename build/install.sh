#!/bin/sh
# Installs one release of Argosy. Only the last line runs anything, so a truncated copy of this script does nothing.
set -eu

# npm run package fills these in.
url='@URL@'
version='@VERSION@'
checksums='@CHECKSUMS@'

usage='Usage: install.sh [--executable] [--prefix DIRECTORY] [--file FILE]

Installs the Argosy client, which needs Node 22.15 or later.

  --executable         Install the Linux executable instead, which needs no Node
  --prefix DIRECTORY   Put the commands in DIRECTORY/bin
  --file FILE          Install this local package, without a download or a checksum'

fail() {
  echo "install.sh: $1" >&2
  exit "${2:-1}"
}

has() { command -v "$1" >/dev/null; }

# Puts the release file $1 in $work/download.
fetch() {
  if [ -n "$file" ]; then
    cp "$file" "$work/download"
    return
  fi
  case $url in @*) fail "this copy is not part of a release; in a clone, run npm run install-client" ;; esac
  has curl || fail "cannot download $1; install curl"
  echo "Downloading $url/$1"
  curl --fail --silent --show-error --location --max-redirs 5 --max-filesize 536870912 \
    --connect-timeout 30 --speed-limit 1 --speed-time 60 --output "$work/download" "$url/$1" ||
    fail "cannot download $url/$1; check the network and try again"
  if has sha256sum; then sum=$(sha256sum <"$work/download"); else sum=$(shasum -a 256 <"$work/download"); fi
  echo "$checksums" | grep -qxF "${sum%% *}  $1" ||
    fail "$url/$1 has the wrong SHA-256, so nothing was installed; try again from another network"
}

install_executable() {
  case $(uname -sm) in
    'Linux x86_64') arch=x64 ;;
    'Linux aarch64') arch=arm64 ;;
    *) fail "the executable needs Linux on x64 or arm64; omit --executable to install the client" ;;
  esac
  prefix=${prefix:-/usr/local}
  can_write "$prefix/bin" || fail "cannot write to $prefix/bin; run as root, or pass --prefix"
  if [ -e "$prefix/bin/agent" ] && ! grep -qF /argosy/v1 "$prefix/bin/agent"; then
    fail "$prefix/bin/agent is another program; remove it, or pass --prefix"
  fi
  fetch "agent-$version-linux-$arch.gz"
  gzip -dc <"$work/download" >"$work/agent"
  # A rename leaves a running agent its own file.
  install -m 755 "$work/agent" "$prefix/bin/.agent.new"
  sync "$prefix/bin/.agent.new"
  mv -f "$prefix/bin/.agent.new" "$prefix/bin/agent"
  sync "$prefix/bin" "$prefix"
  echo "Installed agent in $prefix/bin"
}

can_write() { mkdir -p "$1" 2>/dev/null && [ -w "$1" ]; }

install_client() {
  if ! has npm || ! node -e 'const [a, b] = process.versions.node.split("."); process.exit(a * 1000 + +b < 22015 ? 1 : 0)'; then
    fail "the client needs Node 22.15 or later, with npm; install them and try again"
  fi
  fetch "argosy-client-$version.tgz"
  mv "$work/download" "$work/client.tgz"
  if [ -z "$prefix" ]; then
    prefix=$(npm prefix --global)
    if ! can_write "$prefix/bin" || ! can_write "$prefix/lib/node_modules"; then prefix=$HOME/.local; fi
  fi
  commands='agent and argosy'
  if [ -e "$prefix/bin/agent" ] && ! readlink "$prefix/bin/agent" | grep -q /argosy-client/; then
    echo "$prefix/bin/agent is another program, so type argosy where the manual says agent."
    commands=argosy
    (cd "$work" && tar -xzf client.tgz && cd package && npm pkg delete bin.agent)
    COPYFILE_DISABLE=1 tar -czf "$work/client.tgz" -C "$work" package
  fi
  npm install --global --prefix "$prefix" --cache "$work/cache" --offline --no-audit --no-fund "$work/client.tgz" >/dev/null ||
    fail "npm cannot install the client in $prefix; choose another directory with --prefix"
  echo "Installed $commands in $prefix/bin"
}

main() {
  kind=client prefix='' file=''
  while [ $# -gt 0 ]; do
    case $1 in
      --executable) kind=executable ;;
      --prefix=?*) prefix=${1#*=} ;;
      --prefix | --file)
        [ -n "${2:-}" ] || fail "$1 needs a value; see --help" 2
        if [ "$1" = --prefix ]; then prefix=$2; else file=$2; fi
        shift
        ;;
      -h | --help) echo "$usage" && return ;;
      *) fail "unknown argument $1; see --help" 2 ;;
    esac
    shift
  done
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  trap 'exit 1' HUP INT TERM
  if [ $kind = client ]; then install_client; else install_executable; fi
  case :$PATH: in *:"$prefix/bin":*) ;; *) echo "Add $prefix/bin to your PATH." ;; esac
}

{ main "$@"; }
