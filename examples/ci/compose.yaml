services:
  site:
    build: .
    init: true
    volumes: ["data:/www/uploads"]
    secrets: [api-key]
    x-argosy:
      Route: ${DOMAIN}:8080

volumes:
  data:

secrets:
  api-key:
    environment: API_KEY
