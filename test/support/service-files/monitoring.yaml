# refused: cgroup_parent
services:
  exporter:
    cgroup_parent: monitoring.slice
    image: localhost/exporter:1
    pid: host
    volumes:
      - /:/host:ro,rslave
    deploy:
      mode: global
