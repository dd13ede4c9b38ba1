import type { GoFlags } from "../../go-flags.ts";
import { type DocumentedFlag, type FlagGroups, groupsOf, type Row } from "../flag-help.ts";

const stderrOnly = "the log always goes to stderr";
const kubernetes = "subnets are always leased from etcd";

// biome-ignore format: one row per flag
const store: readonly Row[] = [
  ["etcd-endpoints", "text", "http://127.0.0.1:4001,http://127.0.0.1:2379", "Comma-separated client URLs of an etcd or Argosy cluster"],
  ["etcd-prefix", "text", "/coreos.com/network", "Key prefix of the network's configuration and leases"],
  ["networks", "text", "", "Comma-separated names of the networks to join, each stored under -etcd-prefix"],
  ["etcd-cafile", "text", "", "Path to the CA bundle that verifies etcd's certificates"],
  ["etcd-certfile", "text", "", "Path to the client certificate for etcd"],
  ["etcd-keyfile", "text", "", "Path to the private key of -etcd-certfile"],
  ["etcd-username", "text", "", "User for etcd authentication"],
  ["etcd-password", "text", "", "Password of -etcd-username. Prefer $FLANNELD_ETCD_PASSWORD: command lines are visible to all local users"],
];

// biome-ignore format: one row per flag
const addresses: readonly Row[] = [
  ["iface", "text", ""],
  ["iface-regex", "text", ""],
  ["iface-can-reach", "text", ""],
  ["public-ip", "text", ""],
  ["public-ipv6", "text", ""],
];

// biome-ignore format: one row per flag
const host: readonly Row[] = [
  ["subnet-file", "text", "/run/flannel/subnet.env"],
  ["subnet-lease-renew-margin", "number", "60"],
  ["ip-masq", "switch", "false", "Masquerade traffic that leaves the overlay"],
  ["ip-masq-fully-random-disable", "switch", "false"],
  ["iptables-forward-rules", "switch", "true"],
  ["iptables-resync", "number", "5", "Time between checks of the iptables rules, in seconds", "rule changes are detected automatically"],
  ["ip-blackhole-route", "switch", "false"],
];

// biome-ignore format: one row per flag
const monitoring: readonly Row[] = [
  ["healthz-ip", "text", "0.0.0.0", "Address to serve /healthz and /readyz on"],
  ["healthz-port", "number", "0", "Port to serve /healthz and /readyz on; 0 disables them"],
  ["v", "number", "0", "Log verbosity; 1 or higher enables debug messages"],
  ["vmodule", "text", "", "Log verbosity of individual source files", "-v applies to all messages"],
  ["log_backtrace_at", "text", "", "Source line at which to log a stack trace", "stack traces are not supported"],
  ["logtostderr", "switch", "true", "Log to stderr, in flannel 0.7 and older", stderrOnly],
  ["alsologtostderr", "switch", "false", "Log to stderr as well as to files, in flannel 0.7 and older", stderrOnly],
  ["stderrthreshold", "text", "", "Minimum severity written to stderr, in flannel 0.7 and older", stderrOnly],
  ["log_dir", "text", "", "Directory for log files, in flannel 0.7 and older", stderrOnly],
  ["version", "switch", "false", "Print the version"],
  ["help", "switch", "false", "Show this help"],
];

// biome-ignore format: one row per flag
const kube: readonly Row[] = [
  ["kube-subnet-mgr", "switch", "false", "Get subnets from the Kubernetes API (not supported)"],
  ["kube-api-url", "text", "", "URL of the Kubernetes API server", kubernetes],
  ["kubeconfig-file", "text", "", "Path to the kubeconfig file", kubernetes],
  ["kube-annotation-prefix", "text", "flannel.alpha.coreos.com", "Prefix of node annotations", kubernetes],
  ["net-config-path", "text", "/etc/kube-flannel/net-conf.json", "Path to the network configuration file", kubernetes],
  ["set-node-network-unavailable", "switch", "true", "Update the node's NetworkUnavailable condition", kubernetes],
];

export const flagGroups: FlagGroups = groupsOf({
  Store: store,
  "Interface and addresses": addresses,
  "Host networking": host,
  "Logging and health": monitoring,
  Kubernetes: kube,
});

export const flanneldFlags: ReadonlyMap<string, DocumentedFlag> = new Map(
  [...flagGroups.values()].flat().map((flag) => [flag.name, flag]),
);

/** For reading a command line; `-h` is short for help. */
export const flanneldGoFlags: GoFlags = {
  find: (name) => flanneldFlags.get(name === "h" ? "help" : name),
  names: [...flanneldFlags.keys()],
};
