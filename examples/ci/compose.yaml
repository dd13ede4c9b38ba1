services:
  site:
    build: .
    init: true
    mem_limit: 64m
    cpus: 0.25
    volumes: ["data:/www/uploads"]
    secrets: [api-key]
    x-argosy:
      Route: ${DOMAIN}:8080

volumes:
  data:

secrets:
  api-key:
    environment: API_KEY
