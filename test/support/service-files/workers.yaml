# deploys: scheduler worker
x-common: &common
  image: localhost/pipeline:2.9
  restart: always
  environment: &environment
    EXECUTOR: queue
    LOAD_EXAMPLES: "false"
services:
  scheduler:
    <<: *common
    command: scheduler
  worker:
    <<: *common
    command: >
      sh -c "pipeline wait-for-db &&
      exec pipeline worker"
    environment:
      <<: *environment
      CONCURRENCY: 4
    scale: 2
