/** The flags in front of every v2 command, and the variables that stand in for some of them. */
import { duration, text, yes } from "../command.ts";
import type { Flag, Parsed } from "../flags.ts";

export const defaultEndpoints = "http://127.0.0.1:2379,http://127.0.0.1:4001";

export const v2GlobalFlags: readonly Flag[] = [
  text("endpoints", "Comma-separated server endpoints", defaultEndpoints),
  text("endpoint", "Deprecated name of --endpoints"),
  { ...text("peers", "Deprecated name of --endpoints"), short: "C" },
  yes("no-sync", "Use only the given endpoints, without fetching the member list"),
  { ...text("output", "Output format: simple, extended, json", "simple"), short: "o" },
  {
    ...text("username", "User to authenticate as, NAME or NAME:PASSWORD; prompts for a missing password"),
    short: "u",
  },
  text("ca-file", "Path to the CA bundle that verifies the servers' certificates"),
  text("cert-file", "Path to the client certificate"),
  text("key-file", "Path to the private key of --cert-file"),
  { ...text("discovery-srv", "DNS domain whose SRV records list the servers"), short: "D" },
  yes("insecure-discovery", "Accept SRV records of servers without TLS"),
  duration("timeout", "Timeout for a response from one server", "2s"),
  duration("total-timeout", "Timeout for the whole command, except for watches", "5s"),
  yes("debug", "Print each request to standard error"),
];

/** In the order in which they count; the first that says anything does. */
const variables: Readonly<Record<string, string>> = {
  endpoints: "ETCDCTL_ENDPOINTS",
  endpoint: "ETCDCTL_ENDPOINT",
  peers: "ETCDCTL_PEERS",
  username: "ETCDCTL_USERNAME",
  "ca-file": "ETCDCTL_CA_FILE",
  "cert-file": "ETCDCTL_CERT_FILE",
  "key-file": "ETCDCTL_KEY_FILE",
  "discovery-srv": "ETCDCTL_DISCOVERY_SRV",
};

/** Adds what the environment says and no flag does. */
export function withV2Environment(
  parsed: Parsed,
  environment: Readonly<Record<string, string | undefined>>,
): Parsed {
  const values = new Map(parsed.values);
  for (const [flag, variable] of Object.entries(variables)) {
    const value = environment[variable];
    if (value && !values.get(flag)) values.set(flag, value);
  }
  return { ...parsed, values };
}
