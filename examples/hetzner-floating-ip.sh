#!/bin/sh
# An address command that assigns a Hetzner Cloud floating IP to the holder. It needs curl and jq.
# Each host must have the name of its Hetzner server. See docs/reference/ingress-address.md.
set -eu
: "${HCLOUD_TOKEN:?}" "${FLOATING_IP_ID:?}"
holder=${1%%=*}

# The token is passed on standard input, because other users can read a process's arguments.
api() {
  path=$1
  shift
  printf 'Authorization: Bearer %s\n' "$HCLOUD_TOKEN" |
    curl -fsS -m 10 -H @- -H 'Content-Type: application/json' "$@" "${HCLOUD_ENDPOINT:-https://api.hetzner.cloud/v1}$path"
}
field() { printf %s "$response" | jq -r "$1"; }
fail() {
  echo "$1" >&2
  exit 1
}

response=$(api "/servers?name=$holder")
server=$(field '.servers[0].id')
[ "$server" != null ] || fail "the project has no server named $holder"

response=$(api "/floating_ips/$FLOATING_IP_ID")
[ "$(field .floating_ip.server)" != "$server" ] || exit 0

response=$(api "/floating_ips/$FLOATING_IP_ID/actions/assign" -d "{\"server\": $server}")
while [ "$(field .action.status)" = running ]; do
  sleep 1
  response=$(api "/actions/$(field .action.id)")
done
[ "$(field .action.status)" = success ] || fail "failed to assign the floating IP: $(field .action.error.message)"
