# Runs Redis with a Sentinel beside it. Both record the current primary in their files in /data.
set -eu
self=redis-$ARGOSY_SLOT

known_primary() {
  for slot in 1 2 3; do
    timeout 2 redis-cli -h "redis-$slot" -p 26379 sentinel get-master-addr-by-name main 2>/dev/null | grep ^redis- && return
  done
}

# Only an empty member listens on port 6380. A silent one may have data, and would replace it with that of an empty primary.
is_empty() {
  timeout 2 redis-cli -h "redis-$1" -p 6380 ping 2>/dev/null | grep -q PONG
}
if [ ! -s sentinel.conf ]; then
  redis-server --port 6380 --protected-mode no --save "" --loglevel warning &
fi

# An empty member waits for another to be the primary. If all are empty, the first one starts.
while [ ! -s sentinel.conf ]; do
  if primary=$(known_primary) && [ "$primary" != "$self" ]; then
    echo "replicaof $primary 6379" >redis.conf
  elif [ "$ARGOSY_SLOT" = 1 ] && is_empty 2 && is_empty 3; then
    : >redis.conf
  else
    sleep 1
    continue
  fi
  kill -KILL $!
  wait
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
