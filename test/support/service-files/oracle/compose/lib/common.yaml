services:
  app:
    image: app:$TAG
    env_file: lib.env
    volumes: ["./site.conf:/etc/site.conf:ro"]
    healthcheck: { test: [CMD, check], interval: 7s }
