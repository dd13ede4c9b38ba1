include:
  - { path: lib/included.yaml, env_file: lib/lib.env }
services:
  web:
    extends: { file: lib/common.yaml, service: app }
    command: [serve, --all]
    environment: [A=base, B=base, C=base]
    ports: ["80:80"]
    dns: 10.0.0.1
    cap_add: [NET_RAW]
    devices: ["/dev/a:/dev/x"]
    extra_hosts: ["nas:10.0.0.1"]
    labels: { a: base, b: base }
    ulimits: { nofile: { soft: 1, hard: 2 } }
    volumes: ["/srv/a:/a", "/srv/b:/b"]
    depends_on:
      { cache: { condition: service_started }, debug: { condition: service_started, required: false } }
  worker:
    extends: web
    ports: !override ["81:80"]
  debug: { image: debug, profiles: [debug] }
  old: { image: old }
