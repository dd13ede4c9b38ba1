/** From the flags to the cluster: which servers, with which certificates, on whose behalf, and how long to wait. */
import type { ConnectionOptions } from "node:tls";
import { withHost } from "../../../../base/address-text.ts";
import { clientTlsOptions, TlsFileError } from "../../../../host/tls/client-tls.ts";
import type { Call } from "../command.ts";
import { askPassword, type Target, type User, userFrom } from "../servers.ts";
import { V2Cluster } from "./cluster.ts";
import { AnswerError, failed } from "./cluster-error.ts";
import { plain, v2Exit } from "./exit.ts";
import { defaultEndpoints } from "./global-flags.ts";
import { membersOf } from "./members.ts";

/** The cluster, all of whose members are known unless `--no-sync` was given. Throws CtlError. */
export async function connect(call: Call, { sync = true }: { sync?: boolean } = {}): Promise<V2Cluster> {
  const { given, terminal } = call;
  const debug = (line: string): void => {
    if (given.yes("debug")) terminal.complain(line);
  };
  const endpoints = await endpointsOf(call);
  const tls = tlsOptionsOf(call);
  const cluster = new V2Cluster({
    endpoints,
    tls: () => tls,
    user: await userOf(call),
    headerTimeoutMs: given.ms("timeout"),
    totalTimeoutMs: given.ms("total-timeout"),
    debug,
  });
  if (sync && !given.yes("no-sync")) await learnMembers(cluster, debug);
  debug(`Cluster-Endpoints: ${cluster.endpoints.join(", ")}`);
  return cluster;
}

/** The same for a command that speaks the v3 API. */
export async function targetOf(call: Call): Promise<Target> {
  const tls = { wanted: false, options: tlsOptionsOf(call) };
  return { endpoints: await endpointsOf(call), tls, user: await userOf(call) };
}

async function learnMembers(cluster: V2Cluster, debug: (line: string) => void): Promise<void> {
  debug(`start to sync cluster using endpoints(${cluster.endpoints.join(",")})`);
  try {
    const members = await membersOf(cluster);
    cluster.learn(members.flatMap(({ clientURLs }) => clientURLs));
  } catch (error) {
    // What answers, but not this, may be a gateway to the keys alone; the command itself will tell.
    if (!(error instanceof AnswerError && error.detail.status > 0)) throw failed(v2Exit.badConnection, error);
  }
  debug(`got endpoints(${cluster.endpoints.join(",")}) after sync`);
}

async function endpointsOf({ given, terminal }: Call): Promise<string[]> {
  const domain = given.text("discovery-srv");
  if (domain !== "") {
    const { discovered } = await import("../discovery.ts");
    const suffix = terminal.environment.ETCDCTL_DISCOVERY_SRV_NAME ?? "";
    return discovered(domain, suffix, given.yes("insecure-discovery"));
  }
  const flag = ["endpoints", "endpoint", "peers"].find((name) => given.has(name) && given.text(name) !== "");
  return (flag === undefined ? defaultEndpoints : given.text(flag)).split(",").map(endpointOf);
}

/** `host:port` is short for http://host:port. Throws CtlError. */
function endpointOf(text: string): string {
  const endpoint = withHost(
    text.includes("://") ? text.replace(/^\w+/, (scheme) => scheme.toLowerCase()) : `http://${text}`,
  );
  if (!/^(https?:\/\/[^/]|unixs?:\/\/.)/.test(endpoint) || !URL.canParse(endpoint))
    throw plain(`${JSON.stringify(text)} is not a valid endpoint; use a URL such as http://127.0.0.1:2379`);
  return endpoint.replace(/\/+$/, "");
}

/** Throws CtlError. */
function tlsOptionsOf({ given }: Call): ConnectionOptions {
  const path = (flag: string): string | undefined => given.text(flag) || undefined;
  const files = { caFile: path("ca-file"), certFile: path("cert-file"), keyFile: path("key-file") };
  try {
    return clientTlsOptions(files, { caFile: "ca-file", certFile: "cert-file", keyFile: "key-file" });
  } catch (error) {
    if (!(error instanceof TlsFileError)) throw error;
    throw plain(error.message);
  }
}

function userOf({ given, terminal }: Call): Promise<User | null> {
  return userFrom(given.text("username"), "", () => askPassword(terminal, "Password: "));
}
