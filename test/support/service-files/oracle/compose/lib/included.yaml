services:
  cache:
    image: cache:$TAG-$FLAVOUR
    volumes: ["./site.conf:/etc/cache.conf"]
