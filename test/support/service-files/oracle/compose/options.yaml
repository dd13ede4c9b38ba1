name: shop
services:
  Web.App:
    image: team/web:1
    container_name: Front
    hostname: www
    user: 33:33
    working_dir: /srv
    read_only: true
    init: true
    privileged: "true"
    tty: true
    stdin_open: true
    cap_add: [net_admin, CAP_SYS_TIME]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true", "label:type:web_t", seccomp=unconfined]
    devices: [/dev/dri, "/dev/sda:/dev/xvda:r"]
    device_cgroup_rules: ["c 189:* rwm"]
    tmpfs: /run:size=1m
    ulimits: { nproc: 512, nofile: { soft: 1024, hard: 2048 } }
    sysctls: { net.core.somaxconn: 1024 }
    shm_size: 1.5gb
    stop_signal: SIGINT
    stop_grace_period: 1m30s
    extra_hosts: { nas: 10.0.0.9, both: [10.0.0.1, "::1"] }
    group_add: [video, 44]
    labels: { tier: web, empty }
    annotations: [a=b]
    dns: 10.0.0.53
    dns_search: [example.com]
    dns_opt: ["ndots:2"]
    pid: host
    ipc: host
    cgroup: host
    pids_limit: 100
    cpu_shares: 512
    cpuset: 0-1
    cpus: 0.25
    mem_limit: 64m
    mem_reservation: 32m
    oom_score_adj: -5
    links: ["db:sql"]
    networks: { front: { aliases: [Site] }, back, edge }
    ports: [3000, "127.0.0.1:81:80", "5000-5002:6000-6002/udp", { target: 443, published: 8443, mode: host }]
    volumes:
      - data:/data:nocopy
      - share:/share:ro
      - old:/old
      - /cache
      - ~/media:/media:ro,z,rslave
      - ./lib/site.conf:/etc/site.conf:ro
      - ./uploads:/uploads
      - { type: tmpfs, target: /scratch, tmpfs: { size: 1m } }
    secrets: [file, stored, { source: variable, target: /etc/token, uid: "33", mode: 0440 }]
    configs: [inline, { source: file, target: /etc/other.conf }]
    healthcheck: { test: 'test -e "$$HOME"', interval: 1m, timeout: 1.5s, retries: 7, start_period: 10m }
    depends_on: { migrate: { condition: service_completed_successfully } }
  migrate: { build: ., network_mode: none, healthcheck: {} }
  sidecar: { image: proxy, network_mode: "service:db", healthcheck: { disable: true }, cpu_quota: 50000 }
  exporter: { image: exporter, network_mode: host, deploy: { mode: global, replicas: 1 } }
  db:
    image: r.test:5000/db
    networks: [back]
    volumes: ["data:var/lib/db"]
    deploy:
      resources: { limits: { cpus: "2", memory: 1G, pids: 9 }, reservations: { cpus: "0.1", memory: 20M } }
networks: { front, back: { internal: true }, edge: { external: true, name: proxy } }
volumes:
  data:
  old: { external: true, name: legacy }
  share: { driver_opts: { type: nfs, o: addr=10.0.0.9, device: ":/export" } }
secrets:
  { file: { file: lib/site.conf }, variable: { environment: TOKEN }, stored: { external: true, name: key } }
configs: { file: { file: lib/site.conf }, inline: { content: "token=$TOKEN $$literal" } }
