/** Who is in the new cluster of this member, and which token makes its ids, by whichever way the flags name. */
import { setTimeout as pause } from "node:timers/promises";
import { ConfigError } from "../../../base/config-error.ts";
import { hex } from "../../../base/ids.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { dialing } from "../../../host/tls/dialing.ts";
import { isTls } from "../../../host/urls.ts";
import { RemoteKv } from "../../client/remote-kv.ts";
import type { Caller } from "../../state/kv.ts";
import { registeredFile } from "../../storage/data-dir/registered-file.ts";
import { memberIdOf } from "../identity.ts";
import { type InitialMember, parseInitialCluster } from "../initial-cluster.ts";
import type { ServerConfig } from "../options.ts";
import { ClusterRegistry } from "./cluster-registry.ts";
import { findByDns, namesOf } from "./dns.ts";
import { BootstrapError } from "./errors.ts";
import { meet } from "./meet.ts";
import type { Registry } from "./registry.ts";
import { ServiceRegistry } from "./service-registry.ts";

export interface FoundCluster {
  readonly initialCluster: readonly InitialMember[];
  readonly clusterToken: string;
}

export type FindClusterOptions = Pick<
  ServerConfig,
  "bootstrap" | "dataDir" | "initialCluster" | "clusterToken" | "advertisePeerUrls"
> & { readonly name: string };

const requestTimeoutMs = 7000;

/** Throws BootstrapError. Waits for the other members where they register. */
export async function findCluster(
  options: FindClusterOptions,
  modules: { readonly clock: Clock; readonly logger: Logger },
): Promise<FoundCluster> {
  const { bootstrap, clusterToken } = options;
  if (bootstrap === undefined) return options;
  if (bootstrap.type === "dns") {
    const question = { ...bootstrap, name: options.name, peerUrls: options.advertisePeerUrls };
    return { initialCluster: await findByDns(question, namesOf()), clusterToken };
  }
  if (bootstrap.type === "service")
    return findAt(new ServiceRegistry(bootstrap.url), bootstrap.url, options, modules);
  const { token, endpoints, dial, user } = bootstrap;
  const tls = endpoints.some(isTls) ? dialing(dial, modules) : undefined;
  // Files that cannot be used are to be heard of now, and not taken for a cluster that is away.
  tls?.();
  const kv = new RemoteKv({ endpoints, requestTimeoutMs, ...(tls ? { tls } : {}) }, modules);
  try {
    const logIn = user === null ? undefined : () => callerOf(user, kv);
    const registry = new ClusterRegistry(token, { kv, logIn, pause });
    return await findAt(registry, token, options, modules);
  } finally {
    await kv.close();
  }
}

async function callerOf(
  user: { readonly name: string; readonly password: string },
  kv: RemoteKv,
): Promise<Caller> {
  const { token } = await kv.call("Authenticate", user);
  return { user: user.name, authRevision: 0, token };
}

/** As in etcd, the place where the members met is the token of their cluster: no other has it. */
async function findAt(
  registry: Registry,
  clusterToken: string,
  { name, dataDir, advertisePeerUrls }: FindClusterOptions,
  { logger }: { readonly logger: Logger },
): Promise<FoundCluster> {
  const id = hex(memberIdOf(advertisePeerUrls, clusterToken));
  const text = advertisePeerUrls.map((url) => `${name}=${url}`).join(",");
  const lines = await meet({ id, text }, { registry, memory: registeredFile(dataDir), pause, logger });
  try {
    const initialCluster = parseInitialCluster(lines.join(","));
    if (initialCluster.length === lines.length) return { initialCluster, clusterToken };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
  }
  throw new BootstrapError(
    `the registrations at ${registry.place} do not form a valid cluster; check for duplicate member names: ${lines.join(" ")}`,
    { code: "bootstrap.mismatch" },
  );
}
