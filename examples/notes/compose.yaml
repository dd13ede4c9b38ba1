x-app: &app
  build: ./app
  environment:
    PGHOST: db
    PGUSER: notes
  secrets: [db-password]

services:
  web:
    <<: *app
    networks: [default, metrics]
    deploy:
      replicas: 2
    depends_on:
      migrate:
        condition: service_completed_successfully
    x-argosy:
      Route: ${DOMAIN:-notes.internal}:8000
      Health: http 8000 /healthz

  # Runs once for each new image, before web is updated.
  migrate:
    <<: *app
    command: python migrate.py
    depends_on: [db]

  db:
    image: postgres:15
    environment:
      POSTGRES_USER: notes
      POSTGRES_PASSWORD_FILE: /run/secrets/db-password
    secrets: [db-password]
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck:
      # Over TCP, because the image's temporary server for the first setup has only a socket.
      test: pg_isready -h 127.0.0.1 -U notes
      interval: 30s
      timeout: 10s

networks:
  # Other projects can join a network that has a name. The Prometheus example does.
  metrics:
    name: metrics

volumes:
  data:

secrets:
  db-password:
    external: true
