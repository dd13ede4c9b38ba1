/** `gateway start` and `grpc-proxy start`, of `agent` and of `etcd` (etcd.md 17.13). */
import type { Options } from "yargs";
import type { Group } from "../command.ts";
import { jsonOption } from "../common-options.ts";

const text = (describe: string, defaultDescription?: string): Options => ({
  type: "string",
  describe,
  ...(defaultDescription === undefined ? {} : { defaultDescription }),
});
const yes = (describe: string): Options => ({ type: "boolean", describe });

const common: Readonly<Record<string, Options>> = {
  endpoints: text("Comma-separated server endpoints", "127.0.0.1:2379"),
  "listen-addr": text("Address to listen on", "127.0.0.1:23790"),
  "discovery-srv": text("DNS domain whose SRV records list the servers"),
  "discovery-srv-name": text("Suffix of the service name in the SRV lookup"),
  "insecure-discovery": yes("Accept SRV records of servers without TLS"),
};

const logOutput = jsonOption("Log one JSON object per line, which is the default");

const gatewayExample = [
  "gateway start --endpoints 10.0.0.1:2379,10.0.0.2:2379",
  "Forward connections from 127.0.0.1:23790 to two servers",
] as const;

export const gateway: Group = {
  name: "gateway",
  summary: "Forward TCP connections to a cluster's servers",
  examples: [gatewayExample],
  commands: [
    {
      name: "start",
      summary: "Forward TCP connections to the servers in round-robin order; TLS passes through",
      options: {
        ...common,
        "retry-delay": text("Time before an unreachable server is tried again", "1m"),
        "trusted-ca-file": text("No effect: the gateway does not terminate TLS"),
        ...logOutput,
      },
      examples: [gatewayExample],
      load: async () => (await import("./gateway.ts")).handleGateway,
    },
  ],
};

/** Names of etcd's; `cert-file` and what is like it are for the clients' side, `cert` and its like for the servers'. */
const proxyOptions: Readonly<Record<string, Options>> = {
  ...common,
  namespace: text("Prefix to add to all client keys; clients see only the keys under it"),
  "resolver-prefix": text("Key prefix under which proxies register; use the same value on every proxy"),
  "resolver-ttl": text("TTL of this proxy's registration, in seconds", "60"),
  "advertise-client-url": text("Address of this proxy to advertise to clients", "127.0.0.1:23790"),
  "metrics-addr": text("Additional URL for /metrics and /health"),
  "memory-limit": text(
    "Memory that the proxy plans with, such as 512M; by default the limit of the cgroup or the host",
  ),
  "max-concurrent-streams": text(
    "Maximum number of concurrent streams on one connection, up to 65536",
    "65536",
  ),
  "cert-file": text("Path to the TLS certificate to present to clients"),
  "key-file": text("Path to the private key of --cert-file"),
  "trusted-ca-file": text(
    "Path to the CA bundle that verifies client certificates; setting it makes them required",
  ),
  "client-crl-file": text("Path to the revocation list for client certificates"),
  "auto-tls": yes("Generate a self-signed certificate in --data-dir (encrypts, does not authenticate)"),
  "self-signed-cert-validity": text("Validity of the --auto-tls certificate, in years", "1"),
  "data-dir": text("Directory for the --auto-tls certificate", "default.proxy"),
  cacert: text("Path to the CA bundle that verifies the servers' certificates"),
  cert: text("Path to the certificate to present to the servers"),
  key: text("Path to the private key of --cert"),
  "insecure-skip-tls-verify": yes("Skip verification of the servers' certificates (for testing only)"),
  debug: yes("Enable debug logging"),
  "listen-cipher-suites": text("Comma-separated TLS 1.2 cipher suites for clients, named as in Go"),
  "tls-min-version": text("Minimum TLS version for clients: TLS1.2 or TLS1.3", "TLS1.2"),
  "tls-max-version": text("Maximum TLS version for clients: TLS1.2 or TLS1.3", "TLS1.3"),
  "grpc-keepalive-min-time": text("Minimum time that a client must wait between pings", "5s"),
  "grpc-keepalive-interval": text("Idle time after which the proxy pings a client", "2h"),
  "grpc-keepalive-timeout": text("Time to wait for a ping response before closing the connection", "20s"),
  "endpoints-auto-sync-interval": text("No effect: list all servers in --endpoints"),
  "dial-keepalive-time": text("No effect: unresponsive servers are always detected"),
  "dial-keepalive-timeout": text("No effect"),
  "permit-without-stream": yes("No effect"),
  "max-send-bytes": text("No effect: only the servers limit request size"),
  "max-recv-bytes": text("No effect: response size is not limited"),
  "enable-pprof": yes("No effect: Go profiling is not available"),
};

const namespaceExample = [
  "grpc-proxy start --endpoints 10.0.0.1:2379 --namespace app/",
  "Restrict clients to the keys under app/",
] as const;

export const grpcProxy: Group = {
  name: "grpc-proxy",
  summary: "Run a gRPC proxy that reduces the load on the servers",
  examples: [namespaceExample],
  commands: [
    {
      name: "start",
      summary: "Start the proxy; watches on the same keys share one watch on the servers",
      options: { ...proxyOptions, ...logOutput },
      examples: [
        [
          "grpc-proxy start --endpoints 10.0.0.1:2379,10.0.0.2:2379",
          "Serve clients on 127.0.0.1:23790 from two servers",
        ],
        namespaceExample,
      ],
      load: async () => (await import("./grpc-proxy.ts")).grpcProxyHandler(Object.keys(proxyOptions)),
    },
  ],
};

/** Whether a command line of `etcd` is one of these. */
export function isProxyCommand(words: readonly string[]): boolean {
  return [gateway, grpcProxy].some(({ name }) => name === words[0]);
}
