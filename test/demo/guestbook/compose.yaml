name: guestbook

# A second host keeps a copy of the volume, and takes over if the first is lost. The response to a POST waits for that copy.
x-argosy: { Standby: 1G }

services:
  web:
    build: .
    volumes: ["entries:/data"]
    x-argosy:
      Route: localhost:80 http=only
      Health: http 80 /
      HealthyFor: 1s

volumes:
  entries:
