/**
 * Command lines that Debian's etcd and ours are both given. CLIENT and PEER stand for URLs of free ports; each run has a working
 * directory of its own. `expected` is what etcd does; where ours does something else, `ours` says what and `why` the reason.
 */

export interface ProgramCase {
  readonly title: string;
  readonly line: string;
  readonly environment?: Readonly<Record<string, string>>;
  /** Files of the working directory. */
  readonly files?: Readonly<Record<string, string>>;
  /** Started and stopped on the same directory before. */
  readonly before?: string;
  /** `exit N`, or `serves as NAME, ends by SIGNAL`. */
  readonly expected: string;
  readonly ours?: string;
  readonly why?: string;
  /** How it is stopped, if it serves; SIGTERM unless given. */
  readonly stop?: "SIGINT";
  /** What the first line of stdout is, in both. */
  readonly says?: RegExp;
  /** What is in the working directory afterwards, besides `files`, where that is not only the data directory. */
  readonly makes?: readonly string[];
  /** What our one line of complaint says. */
  readonly complaint?: RegExp;
}

const clients = "--listen-client-urls CLIENT --advertise-client-urls CLIENT";
const peers = "--listen-peer-urls PEER --initial-advertise-peer-urls PEER";
const all = `${clients} ${peers} --initial-cluster default=PEER`;
const serves = "serves as default, ends by SIGTERM";

const yaml = `name: filed
data-dir: d
listen-client-urls: CLIENT
advertise-client-urls: CLIENT
listen-peer-urls: PEER
initial-advertise-peer-urls: PEER
initial-cluster: filed=PEER
enable-grpc-gateway: true
`;

export const programCases: readonly ProgramCase[] = [
  { title: "version", line: "--version", expected: "exit 0", says: /^etcd Version: \d+\.\d+\.\d+$/ },
  { title: "version with one dash", line: "-version", expected: "exit 0", says: /^etcd Version: / },
  { title: "help", line: "--help", expected: "exit 0" },
  { title: "short help", line: "-h", expected: "exit 0" },

  {
    title: "flags in every form",
    line: `-name=n ${peers} -pre-vote --strict-reconfig-check=false ${clients} --initial-cluster=n=PEER`,
    expected: "serves as n, ends by SIGTERM",
  },
  {
    title: "without --initial-cluster",
    line: `--name n ${clients} ${peers}`,
    expected: "serves as n, ends by SIGTERM",
  },
  {
    title: "ports that the kernel chooses, besides",
    line: `--listen-client-urls CLIENT,http://127.0.0.1:0 --advertise-client-urls CLIENT --name n --listen-peer-urls http://127.0.0.1:0`,
    expected: "serves as n, ends by SIGTERM",
  },
  { title: "stopped by SIGINT", line: all, stop: "SIGINT", expected: "serves as default, ends by SIGINT" },
  {
    title: "a static pod's flags, without TLS",
    line:
      `${clients} ${peers} --name=cp1 --initial-cluster=cp1=PEER --data-dir=d --experimental-initial-corrupt-check=true ` +
      "--experimental-watch-progress-notify-interval=5s --snapshot-count=10000 --client-cert-auth=false --max-wals=3",
    expected: "serves as cp1, ends by SIGTERM",
  },
  {
    title: "a service's variables, as in /etc/default/etcd",
    line: "",
    environment: {
      ETCD_NAME: "e",
      ETCD_LISTEN_CLIENT_URLS: "CLIENT",
      ETCD_ADVERTISE_CLIENT_URLS: "CLIENT",
      ETCD_LISTEN_PEER_URLS: "PEER",
      ETCD_INITIAL_ADVERTISE_PEER_URLS: "PEER",
      ETCD_INITIAL_CLUSTER: "e=PEER",
      ETCD_NOBODY_KNOWS: "1",
    },
    expected: "serves as e, ends by SIGTERM",
  },
  {
    title: "a configuration file",
    line: "--config-file c.yaml --name other",
    files: { "c.yaml": yaml },
    expected: "serves as filed, ends by SIGTERM",
  },
  {
    title: "the same by a variable",
    line: "",
    environment: { ETCD_CONFIG_FILE: "c.yaml" },
    files: { "c.yaml": yaml },
    expected: "serves as filed, ends by SIGTERM",
  },
  { title: "the log elsewhere", line: `${all} --wal-dir w`, expected: serves, makes: ["default.etcd", "w"] },
  {
    title: "with data, another --initial-cluster means nothing",
    before: all,
    line: `${clients} ${peers} --initial-cluster somebody=http://127.0.0.1:1`,
    expected: serves,
  },

  { title: "unknown flag", line: "--nonsense", expected: "exit 2", complaint: /not defined: -nonsense/ },
  {
    title: "flag without its value",
    line: "--name",
    expected: "exit 2",
    complaint: /needs an argument: -name/,
  },
  { title: "no boolean", line: "--pre-vote=maybe", expected: "exit 2", complaint: /-pre-vote/ },
  { title: "no number", line: "--snapshot-count many", expected: "exit 2", complaint: /-snapshot-count/ },
  {
    title: "no choice",
    line: "--initial-cluster-state old",
    expected: "exit 2",
    complaint: /new or existing/,
  },
  {
    title: "no URL",
    line: "--listen-peer-urls localhost:1",
    expected: "exit 2",
    complaint: /-listen-peer-urls/,
  },
  { title: "a word too many", line: "stray", expected: "exit 1", complaint: /'stray' is not a valid flag/ },
  { title: "a switch with a word", line: "--pre-vote false", expected: "exit 1", complaint: /--flag=false/ },
  {
    title: "no value for a variable",
    line: all,
    environment: { ETCD_PRE_VOTE: "maybe" },
    expected: "exit 1",
    complaint: /ETCD_PRE_VOTE/,
  },
  {
    title: "no configuration file",
    line: "--config-file nowhere",
    expected: "exit 1",
    complaint: /cannot read nowhere/,
  },
  {
    title: "a broken one",
    line: "--config-file c",
    files: { c: "name: [" },
    expected: "exit 1",
    complaint: /--config-file c: /,
  },
  {
    title: "two ways to find a cluster",
    line: `${all} --discovery http://127.0.0.1:1/t`,
    expected: "exit 1",
    complaint: /choose one/,
  },
  {
    title: "clients' URLs are not told",
    line: "--listen-client-urls CLIENT",
    expected: "exit 1",
    complaint: /--advertise-client-urls is required/,
  },
  {
    title: "an impatient election",
    line: `${all} --election-timeout 300`,
    expected: "exit 1",
    complaint: /5 heartbeat intervals/,
  },
  {
    title: "an endless election",
    line: `${all} --election-timeout 60000`,
    expected: "exit 1",
    complaint: /50000/,
  },
  {
    title: "no mode of compaction",
    line: `${all} --auto-compaction-mode often`,
    expected: "exit 1",
    complaint: /periodic, revision/,
  },
  {
    title: "not in its own cluster",
    line: `${clients} ${peers} --initial-cluster a=PEER`,
    expected: "exit 1",
    complaint: /does not include this member "default"/,
  },
  {
    title: "at another URL in its cluster",
    line: `${clients} ${peers} --initial-cluster default=http://127.0.0.1:1`,
    expected: "exit 1",
    complaint: /differs from the URLs of "default" in --initial-cluster/,
  },
  {
    title: "no place for the data",
    line: `${all} --data-dir /proc/x`,
    expected: "exit 1",
    complaint: /\/proc\/x/,
  },

  {
    title: "a flag and its variable",
    line: `--name f ${clients} ${peers} --initial-cluster f=PEER`,
    environment: { ETCD_NAME: "e" },
    expected: "exit 1",
    ours: "serves as f, ends by SIGTERM",
    why: "the flag wins, with a warning: an old variable is no reason not to start",
  },
  {
    title: "the default name, and only a peer URL",
    line: `${clients} ${peers}`,
    expected: "exit 1",
    ours: serves,
    why: "a cluster of one at that URL is all that it can mean",
  },
  {
    title: "no level of the log",
    line: `${all} --log-level loud`,
    expected: "exit 2",
    ours: "exit 1",
    why: "etcd 3.4 panics; later ones exit with 1",
    complaint: /--log-level: "loud" is not one of/,
  },
];
