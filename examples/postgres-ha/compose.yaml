services:
  db:
    build: ./image
    # As process 1, Patroni 4.0.7 can deadlock when a child exits: https://github.com/patroni/patroni/pull/3413
    init: true
    environment:
      POSTGRES_USER: app
      PATRONI_NAME: db-{{.Task.Slot}}
    secrets: [db-password, db-admin-password]
    volumes:
      - data:/var/lib/postgresql
      - ./patroni.yml:/etc/patroni.yml:ro
    stop_grace_period: 1m
    deploy:
      # A commit needs two members, so a single one accepts no writes.
      replicas: 3
    x-argosy:
      StoreAccess: yes
      Primary: http 8008 /primary
      # Passes on the primary, and on a standby that has every acknowledged write.
      Health: http 8008 /read-only-sync
      # A member must not be restarted during an election, or while it copies the database.
      HealthRetries: 12
      HealthStartPeriod: 1h
      Deadline: 10m
      DrainFor: 0
      BackupCommand: pg_dumpall

volumes:
  data:

secrets:
  db-password:
    external: true
  db-admin-password:
    external: true
