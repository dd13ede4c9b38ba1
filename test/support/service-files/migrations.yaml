# deploys: postgres migrate api
name: shop
services:
  postgres:
    image: localhost/postgres:${POSTGRES_VERSION:-16}
    user: "999:999"
    stop_grace_period: 1m30s
    volumes:
      - type: volume
        source: pgdata
        target: /var/lib/postgresql/data
    healthcheck:
      test: ["CMD-SHELL", "pg_isready -U $${POSTGRES_USER}"]
      interval: 10s
      timeout: 5s
      retries: 5
      start_period: 30s
  migrate:
    image: localhost/shop:2.4
    command: ["shop", "migrate"]
    restart: on-failure:3
    deploy:
      mode: replicated-job
    depends_on:
      postgres:
        condition: service_healthy
  api:
    image: localhost/shop:2.4
    env_file: shop.env
    environment:
      DEBUG: false
      API_VERSION: 1.10
    depends_on:
      migrate:
        condition: service_completed_successfully
volumes:
  pgdata: {}
