services:
  prometheus:
    image: prom/prometheus:v2.42.0
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - data:/prometheus
    networks: [metrics]
    x-argosy:
      Route: ${DOMAIN:-prometheus.internal}:9090 basic-auth=users
      Health: http 9090 /-/ready
      Backup: "no"

networks:
  metrics:
    name: metrics

volumes:
  data:

secrets:
  users:
    external: true
