# Prometheus alert rules for Argosy. See docs/guide/monitoring.md, "Collect metrics".
# The rules expect the scrape job to be named argosy. With several clusters, give each target a `cluster` label.
groups:
  - name: argosy-store
    rules:
      - alert: ArgosyAgentDown
        expr: up{job="argosy"} == 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: Prometheus cannot scrape this agent. Run agent doctor on its host.
      - alert: ArgosyNoLeader
        expr: etcd_server_has_leader{job="argosy"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: This server has no leader. Check that a majority of the servers is running and connected.
      - alert: ArgosyFrequentLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total{job="argosy"}[15m]) > 3
        labels: { severity: warning }
        annotations:
          summary: The leader changes often. Check the disk latency, CPU load and network of the servers.
      - alert: ArgosyMemberUnreachable
        expr: etcd_network_active_peers{job="argosy"} == 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: This server is not connected to another member. Run agent doctor on both hosts.
      - alert: ArgosyDiskFull
        expr: argosy_disk_low == 1
        labels: { severity: critical }
        annotations:
          summary: This server's disk is almost full. Free space outside the data directory.
      - alert: ArgosyDiskFilling
        expr: predict_linear(argosy_disk_free_bytes[1h], 4 * 3600) < 256 * 1024 * 1024
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: This server's disk will be almost full within four hours. Free space or grow the file system.
      - alert: ArgosySlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="argosy"}[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Over 1% of log writes take more than 100 ms. Move the data directory to a faster disk.
      - alert: ArgosyQuotaNearlyFull
        expr: etcd_mvcc_db_total_size_in_bytes{job="argosy"} / (etcd_server_quota_backend_bytes > 0) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The store uses over 80% of its quota. Compact and defragment it, or raise --quota-backend-bytes.

  - name: argosy-memory
    rules:
      - alert: ArgosyKeyIndexNearlyFull
        expr: argosy_memory_used_bytes{kind="index"} / ignoring (kind, share) argosy_memory_budget_bytes{share="index"} > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The key index uses over 80% of its budget. Delete keys and compact, or raise --memory-limit.
      - alert: ArgosyMemoryRejections
        expr: increase(argosy_memory_rejections_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: This agent rejects clients for lack of memory. Reduce the load or raise --memory-limit.

  # Only the leader reports these. `max by` keeps an alert pending or firing when the leader changes.
  - name: argosy-workloads
    rules:
      - alert: ArgosyMachinesDown
        expr: max by (cluster) (argosy_problems{kind="host-lost"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A machine has stopped reporting. See agent status.
      - alert: ArgosyHostsFaulty
        expr: max by (cluster) (argosy_problems{kind="host-faulty"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A host has a faulty disk or link. See agent status.
      - alert: ArgosyUnitsFailed
        expr: max by (cluster) (argosy_problems{kind="unit-failed"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A unit has failed. Find it with agent status.
      - alert: ArgosyUnitsPending
        expr: max by (cluster) (argosy_problems{kind="unit-pending"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A unit fits on no machine. See agent unit explain.
      - alert: ArgosyServiceDown
        expr: max by (cluster, service) (label_replace(argosy_problem{kind=~"service-.*",severity="critical"}, "service", "$1", "subject", "(.*)")) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: This service has no healthy replica. See agent service status and agent logs.
      - alert: ArgosyServiceDegraded
        expr: max by (cluster, service) (label_replace(argosy_problem{kind=~"service-.*",severity="warning"}, "service", "$1", "subject", "(.*)")) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: This service has too few healthy replicas, or one keeps crashing. See agent service status.
      - alert: ArgosyRouteFailing
        expr: max by (cluster, subject) (argosy_problem{kind=~"route-failing|proxy-failed"}) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: Requests to this route or proxy keep failing. See agent route list.
      - alert: ArgosyProblem
        expr: max by (cluster, kind) (argosy_problem{id!~"certificate:uploaded:.*",kind=~"store-alarm|disk-filling|certificate-expiring|upgrade-stopped|operation-failed|alert-failing|(dns|network|balancer|units)-failed|store-degraded|image-uncopied|witness-unreachable|trust-failed|security|port-open|variables-visible|project-open"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The cluster has a problem of this kind. See agent status.
      - alert: ArgosyJobFailed
        expr: max by (cluster) (argosy_problems{kind="job-failed"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The last run of a job did not succeed. Find it with agent service list.
      - alert: ArgosyRolloutFailed
        expr: max by (cluster) (argosy_problems{kind="rollout-failed"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The latest rollout of a service was paused or rolled back. See agent events, then deploy again.
      - alert: ArgosyRolloutStuck
        expr: max by (cluster) (argosy_rollout_oldest_seconds) > 3600
        labels: { severity: warning }
        annotations:
          summary: A rollout has been in progress for over an hour. Find it with agent service list.
      - alert: ArgosyBackupFailed
        expr: max by (cluster) (argosy_problems{kind="backup-failed"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A backup is failed, overdue, missing or damaged. See agent backup status.
      - alert: ArgosyIngressCertificateFailing
        expr: max by (cluster) (argosy_problems{kind="certificate-failed"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: A route's certificate cannot be obtained or renewed. See agent certificate list.
      - alert: ArgosyUploadedCertificateExpiring
        expr: max by (cluster, subject) (argosy_problem{id=~"certificate:uploaded:.*"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: An uploaded certificate expires within 14 days. Replace it with agent certificate upload.

  - name: argosy-hosts
    rules:
      - alert: ArgosyHealthChecksFailing
        expr: >-
          sum without (result) (rate(argosy_health_checks_total{result="failed"}[10m]))
          / sum without (result) (rate(argosy_health_checks_total[10m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Over a quarter of the health checks on this host fail. Run agent doctor there.
      - alert: ArgosyDnsDown
        expr: argosy_dns_up == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Replicas on this host cannot resolve service names. Run agent doctor there.
      - alert: ArgosyDnsForwardingFails
        expr: >-
          sum without (outcome) (rate(argosy_dns_queries_total{outcome="failed"}[5m]))
          / sum without (outcome) (rate(argosy_dns_queries_total{outcome=~"failed|forwarded"}[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Over 10% of forwarded DNS queries fail. Check the resolvers in this host's /etc/resolv.conf.
      - alert: ArgosyCertificateExpiring
        expr: argosy_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A certificate expires within 14 days. Run agent doctor on this host.
      - alert: ArgosyOverlayDown
        expr: argosy_network_up == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The overlay does not work on this host. See agent net status.
      - alert: ArgosyOverlayPeersUnreachable
        expr: argosy_network_peers{answers="no"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: This host cannot reach another one through the overlay. Run agent net check.
