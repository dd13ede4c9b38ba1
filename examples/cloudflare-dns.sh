#!/bin/sh
# An address command that gives a name at Cloudflare one A record for each healthy host. It needs curl and jq.
# It deletes the name's other A records. See docs/reference/ingress-address.md.
set -eu
: "${CLOUDFLARE_API_TOKEN:?}" "${ZONE_ID:?}" "${RECORD_NAME:?}" "${2:?no healthy host is given}"
shift

# The token is passed on standard input, because other users can read a process's arguments.
api() {
  path=$1
  shift
  response=$(printf 'Authorization: Bearer %s\n' "$CLOUDFLARE_API_TOKEN" |
    curl -sS -m 10 -H @- -H 'Content-Type: application/json' "$@" \
      "${CLOUDFLARE_BASE_URL:-https://api.cloudflare.com/client/v4}/zones/$ZONE_ID/dns_records$path")
  [ "$(printf %s "$response" | jq .success)" != true ] || return 0
  printf 'Cloudflare rejected the request: %s\n' "$response" >&2
  exit 1
}

api "?type=A&name.exact=$RECORD_NAME&per_page=1000"
changes=$(printf %s "$response" | jq -c --arg hosts "$*" '
  def pairs: [splits(" +") | split("=") | {key: .[0], value: .[1]}];
  (env.PUBLIC_IPS | if . then pairs | from_entries else null end) as $public
  | ($hosts | pairs | map(if $public then $public[.key] // error("PUBLIC_IPS lacks \(.key)") else .value end) | unique) as $wanted
  | (.result[0].proxied // false) as $proxied
  | {
      deletes: [.result[] | select([.content] - $wanted != []) | {id}],
      posts: [($wanted - [.result[].content])[]
        | {type: "A", name: env.RECORD_NAME, content: ., proxied: $proxied, ttl: (if $proxied then 1 else 60 end)}]
    }
  | select(.deletes + .posts != [])')

# A batch is one transaction, so a failure does not leave the name without records.
[ -z "$changes" ] || api /batch -d "$changes"
