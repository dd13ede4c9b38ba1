# deploys: backup
services:
  backup:
    image: localhost/backup:1
    command: backup --keep-daily 7 '/srv/my data'
    volumes:
      - /srv:/srv:ro
    restart: "no"
    x-argosy:
      Mode: job
      Schedule: "*-*-* 03:00"
