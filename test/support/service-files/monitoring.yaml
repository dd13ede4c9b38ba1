# refused: pid rslave profiles
services:
  exporter:
    image: localhost/exporter:1
    pid: host
    profiles: [metrics]
    volumes:
      - /:/host:ro,rslave
    deploy:
      mode: global
