# refused: password.txt tuning.conf
services:
  db:
    image: localhost/postgres:16
    secrets: [db-password]
    configs: [tuning]
secrets:
  db-password:
    file: db/password.txt
configs:
  tuning:
    file: db/tuning.conf
