name: guestbook

# A second host keeps a copy of the volume, and takes over if the first is lost.
x-argosy: { Standby: 1G }

services:
  web:
    build: .
    ports: ["8080:80"]
    volumes: ["entries:/data"]
    x-argosy: { Health: http 80 /, HealthyFor: 1s }

volumes:
  entries:
