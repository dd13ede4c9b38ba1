/** The flags of `agent run`. Their meaning, defaults and checks are in config/config.ts; all are text until there. */
import type { Options } from "yargs";

const describe: Readonly<Record<string, string>> = {
  "config-file": "file with more of these flags, as name=value; read again on SIGHUP",
  name: "name of this agent and its raft member; default: the host name",
  "data-dir": "directory of the write-ahead log and the store; default: ./data",
  "wal-dir":
    "directory of the write-ahead log of a new server, such as one on a disk of its own; default: in --data-dir",
  role: "server (raft member) or worker; default: server",
  "initial-cluster": "all servers as name=peer-URL,name=peer-URL",
  "initial-cluster-state": "new, or existing to join a cluster that has let this server in; default: new",
  "strict-reconfig-check": "refuse changes of membership that could cost the quorum; default: true",
  "max-learners": "learners that the cluster may have; default: 1",
  voters:
    "odd number of servers that vote, the others stand by; the same on all; default: as they were added",
  "voter-replace-after": "with --voters: silence after which a voter is replaced by a standby; default: 30s",
  "force-new-cluster": "once, after a majority was lost: go on alone with the data of this server",
  "initial-cluster-token": "distinguishes clusters with equal URLs; default: etcd-cluster",
  discovery: "instead of --initial-cluster: URL of a token of a discovery service, the same for all servers",
  "discovery-fallback":
    "what a server does that comes when all places are taken: exit, or proxy to go on as a worker; default: exit",
  "discovery-token": "the same by an etcd cluster that runs already: what the new cluster is called there",
  "discovery-endpoints": "and the client URLs of that cluster, with commas",
  "discovery-cacert": "where these are https: authorities that sign its certificates",
  "discovery-cert": "and the certificate to show there",
  "discovery-key": "its private key",
  "discovery-insecure-skip-tls-verify": "do not look at its certificates: true or false",
  "discovery-user": "where auth is on there: NAME:PASSWORD, or NAME with --discovery-password",
  "discovery-password":
    "that password; better $AGENT_DISCOVERY_PASSWORD, for a command line is everybody's to read",
  "discovery-srv":
    "instead of --initial-cluster: domain whose SRV records _etcd-server._tcp name the servers",
  "discovery-srv-name": "with it: the records are those of _etcd-server-NAME._tcp",
  "initial-advertise-peer-urls": "peer URLs of this server for the others",
  "listen-peer-urls": "where to accept the other servers; default: the advertised peer URLs",
  "listen-client-urls":
    "URLs to serve clients on; default: port 2379, with TLS if a client TLS flag is given",
  "advertise-client-urls": "client URLs of this agent for the others",
  servers: "worker: client URLs of servers, with commas",
  "etcd-endpoints": "client URLs of an etcd cluster to use as the store",
  "heartbeat-interval": "milliseconds between the leader's heartbeats; default: 100",
  "election-timeout": "milliseconds of silence before an election; default: 1000",
  "snapshot-count": "entries after which the log is cut; default: 10000",
  "snapshot-bytes": "bytes after which the log is cut; default: 67108864",
  "watch-progress-notify-interval": "how often idle watchers that ask for it hear of progress; default: 10m",
  "auto-compaction-mode": "periodic or revision; default: periodic",
  "auto-compaction-retention":
    "history to keep: a duration (bare: hours) or a number of revisions, by mode; default: 0, all",
  "initial-corrupt-check": "refuse to start with data that differ from the other servers'",
  "corrupt-check-time": "how often the leader compares all servers' data; default: 0, never",
  "compact-hash-check-enabled": "compare all servers' data after each compaction",
  "compact-hash-check-time": "how often to look for a compaction to compare at; default: 1m",
  metrics: "basic, or extensive with the duration of every gRPC call; default: basic",
  "listen-metrics-urls": "more addresses for /metrics, /health, /livez and /readyz",
  "cert-file": "certificate of the client port, for URLs with https://",
  "key-file": "its private key",
  "client-cert-auth": "clients must show a certificate; its common name is their user while auth is on",
  "trusted-ca-file": "authorities that sign clients' certificates; asks for them, as --client-cert-auth",
  "client-crl-file": "list of clients' certificates that were revoked",
  "client-cert-allowed-cn": "common names that clients' certificates may have, with commas; default: any",
  "client-cert-allowed-hostname": "host that clients' certificates must be for",
  "client-cert-file": "certificate to show to other agents' client ports; default: --cert-file",
  "client-key-file": "its private key",
  "auto-tls": "make a certificate for the client port; nobody can tell whose it is",
  "peer-cert-file": "certificate of the peer port, and towards other servers",
  "peer-key-file": "its private key",
  "peer-client-cert-auth": "other servers must show a certificate",
  "peer-trusted-ca-file":
    "authorities that sign servers' certificates; asks for them, as --peer-client-cert-auth",
  "peer-client-cert-file": "certificate to show to other servers; default: --peer-cert-file",
  "peer-client-key-file": "its private key",
  "peer-crl-file": "list of servers' certificates that were revoked",
  "peer-cert-allowed-cn": "common names that servers' certificates may have, with commas; default: any",
  "peer-cert-allowed-hostname": "hosts that servers' certificates may be for, with commas; default: any",
  "peer-skip-client-san-verification": "do not compare a server's certificate with the address it comes from",
  "peer-auto-tls": "make a certificate for the peer port; servers do not know each other by it",
  "self-signed-cert-validity":
    "years that a certificate of --auto-tls or --peer-auto-tls is good for; default: 1",
  "cipher-suites": "suites of TLS 1.2 to offer, by their names in Go, with commas",
  "tls-min-version": "TLS1.2 or TLS1.3; default: TLS1.2",
  "tls-max-version": "TLS1.2 or TLS1.3; default: TLS1.3",
  "servers-ca-file":
    "authorities that sign the certificates of the servers' client ports; default: --trusted-ca-file",
  "servers-cert-file": "certificate to show to servers; default: --client-cert-file",
  "servers-key-file": "its private key",
  "share-servers-cert":
    "let clients of this worker reach the servers with the worker's certificate, without one of their own; default: false",
  "auth-token": "simple, or jwt,priv-key=PATH,pub-key=PATH,sign-method=RS256,ttl=10m; default: simple",
  "auth-token-ttl": "seconds that a simple token lives since its last use; default: 300",
  "bcrypt-cost": "rounds of bcrypt for passwords, as a power of two, 4 to 31; default: 10",
  "enable-grpc-gateway": "serve the JSON gateway under /v3; default: true",
  "enable-v2": "serve the v2 API under /v2; default: true",
  cors: "origins whose pages may use the HTTP API, with commas, or * for all; default: none",
  "host-whitelist": "names by which HTTP clients may address this agent, with commas; default: * for all",
  "quota-backend-bytes": "size of the database from which writes are refused; default: 0, 2 GiB; -1: none",
  "max-request-bytes": "largest request, in bytes, up to 128 MiB; default: 1572864",
  "reported-etcd-version":
    "etcd version reported to clients that check it; changes no behaviour; default: 3.5.36",
  "max-txn-ops": "most operations in a transaction; default: 128",
  "grpc-keepalive-min-time": "how often gRPC clients may ping at most; default: 5s",
  "grpc-keepalive-interval": "silence after which a gRPC client is asked whether it is there; default: 2h",
  "grpc-keepalive-timeout": "how long it has to answer; default: 20s",
  "max-concurrent-streams": "calls that one gRPC connection may have open; default, and at most: 65536",
  "agent-ttl": "how long a machine may be silent before its units move, such as 30s (the default)",
  metadata: "this machine's metadata as key=value,key=value",
  units: "auto or off: run units on this machine; default: auto",
  "unit-driver":
    "who runs them: systemd, embedded (the agent's own supervisor), or auto (the default): systemd where it is there",
  "fleet-listen":
    "addresses of their own for fleet's API, which the client port serves too, such as http://10.0.0.1:49153",
  "fleet-socket":
    "unix socket of fleet's API, where fleetctl looks for it, or off; default: /var/run/fleet.sock, with --units off none",
  "on-stop":
    "keep or leave: what happens to this machine's units when the agent is stopped; leave moves them first; default: keep",
  network:
    "auto or off: overlay network on this machine; or NAME=PATH of the keys of one or several others, with commas; default: auto",
  iface:
    "interfaces, by name or address, of which the first that is there carries the overlay; default: that of the default route",
  "iface-regex": "the same by regular expressions for addresses and names, with blanks between them",
  "iface-can-reach": "or the interface by which this address is reached",
  "public-ip": "address at which other hosts reach this one; default: the interface's",
  "public-ipv6": "the same for the IPv6 side of a network",
  "subnet-lease-renew-margin":
    "minutes before the end of this host's lease at which it is renewed; default: 60",
  "network-prefix": "path of the overlay's keys; default: /coreos.com/network",
  "subnet-file": "file that tells the subnet to others; default: /run/flannel/subnet.env",
  "ip-masq":
    "whether packets of containers to the outside get this host's address; default: true; false leaves it to Docker or CNI",
  "ip-masq-fully-random-disable": "keep their source ports where that is possible; default: false",
  "iptables-forward-rules":
    "whether the overlay may pass iptables' FORWARD chain, where Docker drops what it does not know; default: true",
  "ip-blackhole-route":
    "whether packets to addresses of this host's subnet that no container has are dropped, while it has no bridge; default: false",
  "ip-forward": "whether the kernel is told to forward packets once there is an overlay; default: true",
  "cni-socket":
    "unix socket on which the CNI plugin asks for containers' networks, or off; default: /run/argosy/cni.sock",
  "log-level": "debug, info, warn or error; default: info",
  "log-format": "json, text, or etcd for JSON with the keys of etcd's log; default: json",
  "log-outputs": "stderr, stdout, or files to add to, with commas; default: stderr",
};

/** Flags that are on when they are named; `--flag=false` turns them off (etcd.md 15.2). */
const switches: ReadonlySet<string> = new Set([
  "strict-reconfig-check",
  "force-new-cluster",
  "initial-corrupt-check",
  "compact-hash-check-enabled",
  "enable-grpc-gateway",
  "enable-v2",
  "ip-masq",
  "ip-masq-fully-random-disable",
  "iptables-forward-rules",
  "ip-forward",
  "ip-blackhole-route",
  "client-cert-auth",
  "auto-tls",
  "share-servers-cert",
  "peer-client-cert-auth",
  "peer-auto-tls",
  "peer-skip-client-san-verification",
]);

/** Older names of flags (etcd.md 15.2, `experimental-`). */
const aliases: Readonly<Record<string, string>> = {
  "watch-progress-notify-interval": "experimental-watch-progress-notify-interval",
  "max-learners": "experimental-max-learners",
  "initial-corrupt-check": "experimental-initial-corrupt-check",
  "corrupt-check-time": "experimental-corrupt-check-time",
  "compact-hash-check-enabled": "experimental-compact-hash-check-enabled",
  "compact-hash-check-time": "experimental-compact-hash-check-time",
  "peer-skip-client-san-verification": "experimental-peer-skip-client-san-verification",
};

/** Each as yargs wants it. There are no defaults here, so that "not given" reaches the configuration as such. */
export const runOptions: Readonly<Record<string, Options>> = Object.fromEntries(
  Object.entries(describe).map(([flag, text]): [string, Options] => [
    flag,
    {
      type: switches.has(flag) ? "boolean" : "string",
      describe: text,
      ...(aliases[flag] === undefined ? {} : { alias: aliases[flag] }),
    },
  ]),
);
