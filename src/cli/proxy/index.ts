/** `gateway start` and `grpc-proxy start`, of `agent` and of `etcd` (etcd.md 17.13). */
import type { Options } from "yargs";
import type { Group } from "../command.ts";

const text = (describe: string): Options => ({ type: "string", describe });
const yes = (describe: string): Options => ({ type: "boolean", describe });

const common: Readonly<Record<string, Options>> = {
  endpoints: text("servers, with commas; default: 127.0.0.1:2379"),
  "listen-addr": text("where to listen; default: 127.0.0.1:23790"),
  "discovery-srv": text("domain whose SRV records name the servers"),
  "discovery-srv-name": text("ending of the service's name in them"),
  "insecure-discovery": yes("use records of servers without TLS, too"),
};

export const gateway: Group = {
  name: "gateway",
  summary: "Forward TCP connections to the servers of a cluster",
  examples: [["gateway start --endpoints 10.0.0.1:2379,10.0.0.2:2379", "clients use 127.0.0.1:23790"]],
  commands: [
    {
      name: "start",
      positionals: "",
      summary: "Forward connections, each to the next server; TLS passes through",
      options: {
        ...common,
        "retry-delay": text("how long a server that cannot be reached is left out; default: 1m"),
        "trusted-ca-file": text("has no effect: what goes through is not looked at"),
      },
      examples: [["gateway start --endpoints 10.0.0.1:2379,10.0.0.2:2379", "until a signal ends it"]],
      load: async () => (await import("./gateway.ts")).handleGateway,
    },
  ],
};

/** Names of etcd's; `cert-file` and what is like it are for the clients' side, `cert` and its like for the servers'. */
const proxyOptions: Readonly<Record<string, Options>> = {
  ...common,
  namespace: text("prefix that clients' keys get: they see only keys below it"),
  "resolver-prefix": text("where in the store proxies tell of each other; the same for all of them"),
  "resolver-ttl": text("seconds after which a silent proxy is forgotten; default: 60"),
  "advertise-client-url": text("where clients find this proxy; default: 127.0.0.1:23790"),
  "metrics-addr": text("URL of a further address for /metrics and /health"),
  "max-concurrent-streams": text("calls that one connection may have open; default, and at most: 65536"),
  "cert-file": text("certificate that clients are shown"),
  "key-file": text("its private key"),
  "trusted-ca-file": text("clients must show a certificate of these authorities"),
  "client-crl-file": text("clients' certificates that were revoked"),
  "auto-tls": yes("make a certificate for clients, in --data-dir"),
  "self-signed-cert-validity": text("years that it is good for; default: 1"),
  "data-dir": text("directory for that; default: default.proxy"),
  cacert: text("authorities that signed the servers' certificates"),
  cert: text("certificate that servers are shown"),
  key: text("its private key"),
  "insecure-skip-tls-verify": yes("do not check the servers' certificates (tests only)"),
  debug: yes("log more"),
  "listen-cipher-suites": text("suites of TLS 1.2 to offer to clients, by their names in Go, with commas"),
  "tls-min-version": text("TLS1.2 or TLS1.3, of clients; default: TLS1.2"),
  "tls-max-version": text("TLS1.2 or TLS1.3; default: TLS1.3"),
  "grpc-keepalive-min-time": text("how often clients may ping at most; default: 5s"),
  "grpc-keepalive-interval": text("silence after which a client is asked whether it is there; default: 2h"),
  "grpc-keepalive-timeout": text("how long it has to answer; default: 20s"),
  "endpoints-auto-sync-interval": text("has no effect: name all servers with --endpoints"),
  "dial-keepalive-time": text("has no effect: a server that is silent is noticed anyway"),
  "dial-keepalive-timeout": text("has no effect"),
  "permit-without-stream": yes("has no effect"),
  "max-send-bytes": text("has no effect: the servers' limit counts"),
  "max-recv-bytes": text("has no effect: answers may be of any size"),
  "enable-pprof": yes("has no effect: there are no Go profiles of this program"),
};

export const grpcProxy: Group = {
  name: "grpc-proxy",
  summary: "Serve many clients with little work for the servers",
  examples: [["grpc-proxy start --endpoints 10.0.0.1:2379 --namespace app/", "a part of the keys"]],
  commands: [
    {
      name: "start",
      positionals: "",
      summary: "Serve clients; those that watch the same keys are one watcher to the servers",
      options: proxyOptions,
      examples: [
        ["grpc-proxy start --endpoints 10.0.0.1:2379,10.0.0.2:2379", "clients use 127.0.0.1:23790"],
        ["grpc-proxy start --endpoints 10.0.0.1:2379 --namespace app/", "clients see only keys below app/"],
      ],
      load: async () => (await import("./grpc-proxy.ts")).grpcProxyHandler(Object.keys(proxyOptions)),
    },
  ],
};

/** Whether a command line of `etcd` is one of these. */
export function isProxyCommand(words: readonly string[]): boolean {
  return [gateway, grpcProxy].some(({ name }) => name === words[0]);
}
