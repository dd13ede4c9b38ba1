/**
 * The flags of the program `flanneld` (flannel.md 5). One that has the same name among the flags of `agent run` is handed on as it is;
 * `idle` says of another why it changes nothing here.
 */
import type { FlagKind, GoFlag, GoFlags } from "../../go-flags.ts";

export interface FlanneldFlag extends GoFlag {
  /** As the help shows it. */
  readonly initial: string;
  readonly help: string;
  readonly idle?: string;
}

type Row = readonly [name: string, kind: FlagKind, initial: string, help: string, idle?: string];

const stderrOnly = "the log always goes to stderr";
const kubernetes = "subnets come from etcd";

const store: readonly Row[] = [
  [
    "etcd-endpoints",
    "text",
    "http://127.0.0.1:4001,http://127.0.0.1:2379",
    "client URLs of the etcd cluster, or of our servers",
  ],
  ["etcd-prefix", "text", "/coreos.com/network", "path of the network's keys"],
  ["networks", "text", "", "names of several networks, whose keys are below that path, with commas"],
  ["etcd-cafile", "text", "", "with https: authorities that sign etcd's certificates"],
  ["etcd-certfile", "text", "", "certificate to show there"],
  ["etcd-keyfile", "text", "", "its private key"],
  ["etcd-username", "text", "", "where auth is on there: the user"],
  ["etcd-password", "text", "", "that user's password; better in $FLANNELD_ETCD_PASSWORD"],
];

const addresses: readonly Row[] = [
  [
    "iface",
    "text",
    "",
    "interface, by name or address, between the hosts; of several, the first that is there",
  ],
  ["iface-regex", "text", "", "the same by an expression that its address or name matches"],
  ["iface-can-reach", "text", "", "the same by an address that is reached over it"],
  ["public-ip", "text", "", "address at which other hosts reach this one"],
  ["public-ipv6", "text", "", "the same for IPv6"],
];

const host: readonly Row[] = [
  ["subnet-file", "text", "/run/flannel/subnet.env", "file that tells the subnet to others"],
  ["subnet-lease-renew-margin", "number", "60", "minutes before its end at which the lease is renewed"],
  ["ip-masq", "switch", "false", "masquerade what leaves the network"],
  ["ip-masq-fully-random-disable", "switch", "false", "keep source ports where that is possible"],
  ["iptables-forward-rules", "switch", "true", "accept forwarding from and to the network"],
  [
    "iptables-resync",
    "number",
    "5",
    "seconds between looks at the rules",
    "the kernel tells when they change",
  ],
  ["ip-blackhole-route", "switch", "false", "drop packets to addresses of this subnet that nobody has"],
];

const monitoring: readonly Row[] = [
  ["healthz-ip", "text", "0.0.0.0", "address of /healthz and /readyz"],
  ["healthz-port", "number", "0", "their port; 0: none"],
  ["v", "number", "0", "how much to log: from 1 on, details"],
  ["vmodule", "text", "", "the same for single files", "there is one level"],
  ["log_backtrace_at", "text", "", "log the stack at a line", "there are no such lines"],
  ["logtostderr", "switch", "true", "log to stderr (flannel 0.7 and older)", stderrOnly],
  [
    "alsologtostderr",
    "switch",
    "false",
    "log to stderr as well as to files (flannel 0.7 and older)",
    stderrOnly,
  ],
  ["stderrthreshold", "text", "", "lowest severity written to stderr (flannel 0.7 and older)", stderrOnly],
  ["log_dir", "text", "", "directory of log files (flannel 0.7 and older)", stderrOnly],
  ["version", "switch", "false", "show the version"],
  ["help", "switch", "false", "show this"],
];

const kube: readonly Row[] = [
  ["kube-subnet-mgr", "switch", "false", "take subnets from Kubernetes: not possible here"],
  ["kube-api-url", "text", "", "URL of its API", kubernetes],
  ["kubeconfig-file", "text", "", "how to reach it", kubernetes],
  ["kube-annotation-prefix", "text", "flannel.alpha.coreos.com", "prefix of annotations", kubernetes],
  ["net-config-path", "text", "/etc/kube-flannel/net-conf.json", "file with the config", kubernetes],
  ["set-node-network-unavailable", "switch", "true", "tell it that the network is up", kubernetes],
];

const rowsOfGroups: Readonly<Record<string, readonly Row[]>> = {
  "The store": store,
  "Addresses of this host": addresses,
  "What is set up here": host,
  "Log and health": monitoring,
  Kubernetes: kube,
};

export const flagGroups: ReadonlyMap<string, readonly FlanneldFlag[]> = new Map(
  Object.entries(rowsOfGroups).map(([title, rows]) => [title, rows.map(flagOf)]),
);

function flagOf([name, kind, initial, help, idle]: Row): FlanneldFlag {
  return { name, kind, initial, help, ...(idle === undefined ? {} : { idle }) };
}

export const flanneldFlags: ReadonlyMap<string, FlanneldFlag> = new Map(
  [...flagGroups.values()].flat().map((flag) => [flag.name, flag]),
);

/** For reading a command line; `-h` is short for help. */
export const flanneldGoFlags: GoFlags = {
  find: (name) => flanneldFlags.get(name === "h" ? "help" : name),
  names: [...flanneldFlags.keys()],
};
