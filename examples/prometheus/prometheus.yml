global:
  scrape_interval: 10s

scrape_configs:
  - job_name: notes
    # This name has the address of each healthy replica. The service's own name would lead to any one of them.
    dns_sd_configs:
      - names: [replicas.web.notes.argosy.internal]
        type: A
        port: 9100
        refresh_interval: 5s
