# deploys: vote
services:
  vote:
    image: localhost/vote:latest
    read_only: true
    working_dir: /app
    deploy:
      replicas: 4
      placement:
        constraints:
          - node.labels.tier == web
        preferences:
          - spread: node.labels.zone
      update_config:
        parallelism: 2
        order: start-first
        failure_action: rollback
        monitor: 15s
      resources:
        limits:
          cpus: "0.25"
          memory: 128M
