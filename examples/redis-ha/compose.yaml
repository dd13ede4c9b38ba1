services:
  redis:
    image: redis:7
    user: redis
    command: sh /start.sh
    volumes: ["data:/data", "./start.sh:/start.sh:ro"]
    deploy:
      replicas: 3
    x-argosy:
      # A former primary starts as a master again, but no replica follows it.
      Primary: exec sh -c "redis-cli info replication | grep -A9 role:master | grep -q 'good_slaves:[1-9]'"
      Health: exec sh -c "redis-cli info replication | grep -qE 'link_status:up|good_slaves:[1-9]' && redis-cli -p 26379 sentinel ckquorum main | grep -q ^OK"
      HealthRetries: 12
      HealthStartPeriod: 10m
      DrainFor: 0

volumes:
  data:
