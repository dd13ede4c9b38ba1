# deploys: cache
services:
  cache:
    image: localhost/redis:7-alpine
    entrypoint: ["redis-server", "--save", ""]
    network_mode: host
    mem_limit: 256m
    cpus: 0.5
    ports:
      - target: 6379
        published: "6379"
        mode: host
    volumes:
      - /etc/localtime:/etc/localtime:ro
    healthcheck:
      test: redis-cli ping | grep -q PONG
