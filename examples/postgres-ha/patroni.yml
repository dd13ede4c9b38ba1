# The image's entry point adds the addresses and passwords.
scope: db
restapi:
  listen: 0.0.0.0:8008
etcd3:
  protocol: https
  cacert: /run/argosy-store/ca.crt
  cert: /run/argosy-store/client.crt
  key: /run/argosy-store/client.key

postgresql:
  listen: 0.0.0.0:5432
  data_dir: /var/lib/postgresql/data
  pgpass: /tmp/pgpass
  use_unix_socket: true
  use_pg_rewind: true
  remove_data_directory_on_rewind_failure: true
  create_replica_methods: [copy-database]
  pg_hba:
    - local all all trust
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256
  parameters:
    shared_buffers: 128MB
    # Commits wait this long for a standby that is dead, hung or cut off.
    wal_sender_timeout: 10s
    wal_receiver_timeout: 10s
    wal_retrieve_retry_interval: 500ms
    # Ends the open transactions of a client that is cut off, which would hold their locks for two hours.
    tcp_keepalives_idle: 10
    tcp_keepalives_interval: 2
    tcp_keepalives_count: 5

# Read once, when the database is created. Afterwards, change `dcs` with patronictl edit-config.
bootstrap:
  initdb: [data-checksums, locale: C.UTF-8]
  post_bootstrap: create-database
  dcs:
    # A new leader of the store restarts this time. Keep it at least loop_wait + 2 * retry_timeout.
    ttl: 20
    loop_wait: 2
    retry_timeout: 9
    # A commit waits for every connected standby, and for at least one.
    synchronous_mode: true
    synchronous_mode_strict: true
    synchronous_node_count: 2
    # A primary that has lost its standbys still writes WAL that no client sees acknowledged. By default, 1 MiB of it prevents a failover.
    maximum_lag_on_failover: 1073741824
    postgresql:
      # Patroni drops the replication slot of an absent member, so a fixed amount of WAL is kept instead.
      use_slots: false
      parameters: { wal_keep_size: 2GB }
