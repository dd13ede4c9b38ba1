/** The flags in front of every v2 command, and the variables that stand in for some of them. */
import { text, yes } from "../command.ts";
import type { Flag, Parsed } from "../flags.ts";

export const defaultEndpoints = "http://127.0.0.1:2379,http://127.0.0.1:4001";

export const v2GlobalFlags: readonly Flag[] = [
  text("endpoints", "servers to ask, with commas", defaultEndpoints),
  text("endpoint", "the same, as it was called before"),
  { ...text("peers", "the same, as it was called before that"), short: "C" },
  yes("no-sync", "ask these servers only, not all members that they name"),
  { ...text("output", "form of the answer: simple, extended, json", "simple"), short: "o" },
  { ...text("username", "name, or name:password; a missing password is asked for"), short: "u" },
  text("ca-file", "file of the authorities that signed the servers' certificates"),
  text("cert-file", "file of the client's certificate"),
  text("key-file", "file of the certificate's key"),
  { ...text("discovery-srv", "domain whose SRV records name the servers"), short: "D" },
  yes("insecure-discovery", "use records of servers without TLS, too"),
  { ...text("timeout", "how long one server may take to answer", "2s"), kind: "duration" },
  {
    ...text("total-timeout", "how long the command may take, unless it watches", "5s"),
    kind: "duration",
  },
  yes("debug", "say on standard error which requests are made"),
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
