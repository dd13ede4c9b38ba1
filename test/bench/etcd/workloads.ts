/** The workloads of `npm run bench -- etcd`: every command of etcd's benchmark tool that uses a server, and the HTTP APIs. */

/** A command line of etcd's `benchmark`, or with `--kind` of load.go, without the endpoint. */
export type Load = string;

export interface Workload {
  readonly title: string;
  /** Requests of the small size. */
  readonly total: number;
  readonly load: (total: number) => Load;
  /** Runs first, and is not measured. */
  readonly fill?: Load;
  /** 1 unless given. */
  readonly members?: number;
  /** The leader unless given. */
  readonly target?: "follower";
  /** etcd 3.7 has no v2 API, so `v2` compares with Debian's etcd. */
  readonly server?: "tls" | "v2";
  /** The load has a fixed rate, so only its latency counts. */
  readonly isPaced?: true;
}

export const many = "--conns 100 --clients 1000";
export const some = "--conns 10 --clients 100";
const one = "--conns 1 --clients 1";
const distinctKeys = "--key-space-size 1000000000";

export const put =
  (clients: string, valueBytes: number) =>
  (total: number): Load =>
    `put ${clients} ${distinctKeys} --val-size ${valueBytes} --total ${total}`;
export const txn =
  (clients: string, valueBytes: number) =>
  (total: number): Load =>
    `txn-put ${clients} ${distinctKeys} --txn-ops 4 --val-size ${valueBytes} --total ${total}`;
const counted =
  (command: string, flag = "--total") =>
  (total: number): Load =>
    `${command} ${flag} ${total}`;
const keys = (count: number, valueBytes: number): Load => `${put(some, valueBytes)(count)} --sequential-keys`;

const get = (clients: string, more = ""): Workload["load"] =>
  counted(`range 00000000 ${clients} ${more}`.trim());
/** Writes the key 00000000. The tool's own keys have zero bytes, which no command line can name. */
const oneKey = "--kind gateway-put --total 1";
const list = (more = ""): Workload["load"] =>
  counted(`range --prefix --conns 10 --clients 10 ${more}`.trim());
const stm = (locker: string): Workload["load"] =>
  counted(`stm --conns 10 --clients 10 --keys 1000 --keys-per-txn 2 --stm-locker ${locker}`);
const http = (kind: string): Workload["load"] => counted(`--kind ${kind} --clients 100`);

export const workloads: Readonly<Record<string, Workload>> = {
  small: { title: "Put 256 B, 100 x 1,000", total: 10_000, load: put(many, 256) },
  three: { title: "Put 256 B on three members, 100 x 1,000", total: 8000, load: put(many, 256), members: 3 },
  medium: { title: "Put 2 KiB, 10 x 100", total: 6000, load: put(some, 2048) },
  large: { title: "Put 16 KiB, 10 x 100", total: 2000, load: put(some, 16_384) },
  txn: { title: "Txn of 4 puts, 100 x 1,000", total: 5000, load: txn(many, 256) },
  tls: { title: "Put 256 B with TLS, 10 x 100", total: 8000, load: put(some, 256), server: "tls" },
  single: { title: "Put 256 B, one client", total: 1000, load: put(one, 256) },
  "three-single": {
    title: "Put 256 B on three members, one client",
    total: 500,
    load: put(one, 256),
    members: 3,
  },
  follower: {
    title: "The same through a follower",
    total: 500,
    load: put(one, 256),
    members: 3,
    target: "follower",
  },
  get: { title: "Get, 100 x 1,000", total: 10_000, load: get(many), fill: oneKey },
  "get-local": {
    title: "The same, serializable",
    total: 10_000,
    load: get(many, "--consistency s"),
    fill: oneKey,
  },
  "get-single": { title: "Get, one client", total: 2000, load: get(one), fill: oneKey },
  list: { title: "List 500 keys of 2 KiB, 10 x 10", total: 200, load: list(), fill: keys(500, 2048) },
  "list-stream": { title: "The same as a stream", total: 200, load: list("--stream"), fill: keys(500, 2048) },
  "list-keys": { title: "The same, keys only", total: 500, load: list("--keys-only"), fill: keys(500, 2048) },
  "list-pages": {
    title: "List 30,000 keys of 1 KiB in pages, 2 x 2",
    total: 4,
    load: counted("range --prefix --paginate --conns 2 --clients 2"),
    fill: keys(30_000, 1024),
  },
  "list-uncached": {
    title: "List 40,000 keys of 3 KiB in pages, 2 x 2",
    total: 2,
    load: counted("range --prefix --paginate --conns 2 --clients 2"),
    fill: keys(40_000, 3072),
  },
  mixed: {
    title: "Txns that put or list 100 keys, 10 x 100",
    total: 3000,
    load: counted(`txn-mixed ${some} --key-space-size 100 --val-size 256`),
  },
  stm: { title: "STM, 10 x 10", total: 2000, load: stm("stm") },
  "lock-client": { title: "STM under the client's lock", total: 200, load: stm("lock-client") },
  "lock-rpc": { title: "STM under the lock RPC", total: 200, load: stm("lock-rpc") },
  "keep-alive": {
    title: "Lease keep-alive, 10 x 100",
    total: 10_000,
    load: counted(`lease-keepalive ${some}`),
  },
  watch: {
    title: "Events for 1,000 watchers of one key",
    total: 300,
    load: counted("watch --conns 10 --clients 10", "--put-total"),
  },
  "watch-latency": {
    title: "100 watchers of one key, 200 puts per second",
    total: 300,
    load: counted("watch-latency --conns 10 --clients 10 --put-rate 200", "--put-total"),
    isPaced: true,
  },
  "watch-get": {
    title: "Gets while watchers catch up",
    total: 1000,
    load: counted("watch-get --events 100", "--watchers"),
  },
  gateway: { title: "Put 256 B through the gateway, 100 x 100", total: 3000, load: http("gateway-put") },
  "gateway-get": { title: "Get through the gateway", total: 4000, load: http("gateway-get"), fill: oneKey },
  "v2-set": { title: "v2 set 256 B, 100 x 100", total: 5000, load: http("v2-set"), server: "v2" },
  "v2-get": {
    title: "v2 get",
    total: 10_000,
    load: http("v2-get"),
    fill: "--kind v2-set --total 1",
    server: "v2",
  },
};
