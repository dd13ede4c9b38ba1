# Runs Redis with a Sentinel beside it. Both record the current primary in their files in /data.
set -eu
self=redis-$ARGOSY_SLOT

known_primary() {
  for slot in 1 2 3; do
    timeout 2 redis-cli -h "redis-$slot" -p 26379 sentinel get-master-addr-by-name main 2>/dev/null | grep ^redis- && return
  done
}

# An empty member waits for another to be the primary. Only the first member of a new service does not.
while [ ! -s sentinel.conf ]; do
  if primary=$(known_primary) && [ "$primary" != "$self" ]; then
    echo "replicaof $primary 6379" >redis.conf
  elif [ -z "$primary" ] && [ "$ARGOSY_SLOT" = 1 ]; then
    : >redis.conf
  else
    sleep 1
    continue
  fi
  cat >sentinel.conf <<END
sentinel resolve-hostnames yes
sentinel announce-hostnames yes
sentinel announce-ip $self
sentinel monitor main ${primary:-$self} 6379 2
sentinel down-after-milliseconds main 3000
sentinel failover-timeout main 10000
END
done

redis-server sentinel.conf --sentinel --protected-mode no &
exec redis-server redis.conf --protected-mode no --appendonly yes --replica-announce-ip "$self" --min-replicas-to-write 1
