# refused: oom_kill_disable
services:
  search:
    oom_kill_disable: true
    image: localhost/search:8
    ulimits:
      memlock: { soft: -1, hard: -1 }
    logging:
      driver: json-file
    deploy:
      resources:
        reservations:
          memory: 1g
      restart_policy:
        condition: on-failure
