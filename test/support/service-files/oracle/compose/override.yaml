services:
  web:
    command: serve
    environment: { A: override, C }
    ports: [{ target: 80, published: "80" }, "443:443"]
    dns: [10.0.0.2]
    cap_add: !override [CHOWN]
    devices: ["/dev/b:/dev/x"]
    extra_hosts: { nas: 10.0.0.2 }
    labels: [a=override, b]
    ulimits: { nofile: 5 }
    volumes: ["/srv/c:/a:ro"]
    healthcheck: { test: [CMD, other] }
    depends_on: [worker]
  worker:
    command:
    ports: !reset []
    healthcheck: !reset
  cache: { user: cache }
  old: !reset
