/** The flags of `gateway start` and `grpc-proxy start` (etcd.md 17.13), which are etcd's. */

import { hostname } from "node:os";
import { ConfigError } from "../../base/config-error.ts";
import type { HostPort } from "../../host/gateway/tcp-gateway.ts";
import { placeOf } from "../../host/urls.ts";
import { type AgentConfig, parseConfig } from "./config.ts";
import type { FlagName } from "./flags.ts";
import { verifiesAllClients } from "./tls.ts";
import { integer } from "./values.ts";

/** The flags of a proxy command by name, as text. cli/proxy declares them. */
export type ProxyFlags = Readonly<Record<string, string | undefined>>;

const defaultAddress = "127.0.0.1:23790";

export interface ProxyConfig {
  /** What the client port and the way to the servers are for an agent without a raft member. */
  readonly agent: AgentConfig;
  readonly endpoints: readonly string[];
  /** Keys of clients get it in front; may be empty. */
  readonly namespace: string;
  /** Where clients find this proxy, `host:port`; empty: they are told of the servers instead. */
  readonly advertise: string;
  /** Under this prefix proxies tell of each other; null: this one stays alone. */
  readonly resolver: { readonly prefix: string; readonly ttlSeconds: number } | null;
}

/** `host:port` of an address, in whatever way it is written. Throws ConfigError. */
export function hostPort(flag: string, text: string): HostPort {
  const [, host, port] = /^(?:\w+:\/\/)?(.*):(\d{1,5})\/?$/.exec(text.trim()) ?? [];
  if (host === undefined || host.includes("@") || Number(port) > 65_535)
    throw new ConfigError(flag, `"${text}" is not an address such as 10.0.0.1:2379`);
  return { host: host.replace(/^\[|\]$/g, "") || "0.0.0.0", port: Number(port) };
}

/** `--endpoints`; `found` are those of --discovery-srv. Throws ConfigError. */
export function endpointsOf(flags: ProxyFlags, found: readonly string[] | null): readonly string[] {
  const list = found ?? (flags.endpoints ?? "127.0.0.1:2379").split(",").map((each) => each.trim());
  const named = list.filter((each) => each !== "");
  if (named.length === 0)
    throw new ConfigError("endpoints", "is empty; give addresses such as 10.0.0.1:2379");
  for (const each of named) hostPort("endpoints", each);
  return named;
}

/** Throws ConfigError. */
export function parseProxy(flags: ProxyFlags, found: readonly string[] | null): ProxyConfig {
  const servesTls = flags["cert-file"] !== undefined || flags["auto-tls"] === "true";
  const asksTls = ["cacert", "cert", "key"].some((flag) => flags[flag] !== undefined);
  const skipsVerify = flags["insecure-skip-tls-verify"] === "true";
  const endpoints = endpointsOf(flags, found).map((each) =>
    each.includes("://") ? each : `${asksTls || skipsVerify ? "https" : "http"}://${each}`,
  );
  const url = (text: string): string =>
    `${servesTls ? "https" : "http"}://${placeOf(hostPort("listen-addr", text))}`;
  const own: readonly FlagName[] = [
    "cert-file",
    "key-file",
    "trusted-ca-file",
    "client-crl-file",
    "auto-tls",
    "self-signed-cert-validity",
    "tls-min-version",
    "tls-max-version",
    "grpc-keepalive-min-time",
    "grpc-keepalive-interval",
    "grpc-keepalive-timeout",
    "max-concurrent-streams",
    "memory-limit",
  ];
  const agent = parseConfig({
    ...Object.fromEntries(own.map((flag) => [flag, flags[flag]])),
    "cipher-suites": flags["listen-cipher-suites"],
    role: "worker",
    units: "off",
    network: "off",
    name: "proxy",
    "data-dir": flags["data-dir"] ?? "default.proxy",
    servers: endpoints.join(","),
    "listen-client-urls": url(flags["listen-addr"] ?? defaultAddress),
    "listen-metrics-urls": flags["metrics-addr"],
    // An authority is named to be asked.
    "client-cert-auth": flags["trusted-ca-file"] === undefined ? undefined : "true",
    "servers-ca-file": flags.cacert,
    "servers-cert-file": flags.cert,
    "servers-key-file": flags.key,
  });
  const { servers } = agent.tls;
  // The certificate of an open port is not presented to the servers, or every client could use it.
  const isOpen = flags.cert === undefined && !verifiesAllClients(agent.tls, agent.listenClient);
  const withoutPair = isOpen ? { certFile: undefined, keyFile: undefined } : {};
  const tls = {
    ...agent.tls,
    servers: { ...servers, tls: { ...servers.tls, ...withoutPair, insecureSkipVerify: skipsVerify } },
  };
  const prefix = flags["resolver-prefix"] ?? "";
  const advertise = flags["advertise-client-url"] ?? defaultAddress;
  if (prefix !== "" && advertise === "")
    throw new ConfigError(
      "advertise-client-url",
      "is required with --resolver-prefix; set it to the address that clients use for this proxy",
    );
  return {
    agent: { ...agent, name: hostname(), tls },
    endpoints,
    namespace: flags.namespace ?? "",
    advertise,
    resolver:
      prefix === ""
        ? null
        : { prefix, ttlSeconds: integer(60, [1, 86_400]).parse("resolver-ttl", flags["resolver-ttl"]) },
  };
}
