/** Collects the facts that come from the local agent's API and from the other hosts. */
import type { ConnectionOptions } from "node:tls";
import type { AgentConfig } from "../../agent/config/config.ts";
import { openAddressesOf, openPeerAddressesOf } from "../../agent/config/open-addresses.ts";
import { AgentError } from "../../base/errors.ts";
import { agentVersion } from "../../base/version.ts";
import type { AgentStatus } from "../../cluster/status/document.ts";
import { clientUrlOf, peerUrlOf } from "../../cluster/trust/core/records.ts";
import { readOrEmpty } from "../../host/read-file.ts";
import { clientTlsOptions } from "../../host/tls/client-tls.ts";
import { isLoopback, placeOf } from "../../host/urls.ts";
import type { PeerCheck } from "../../network/api/network.ts";
import { peersPerCheckMax } from "../../network/api/network-request.ts";
import { isPublicAddress } from "../../network/core/address-scope.ts";
import { parseNetworkConfig } from "../../network/core/config.ts";
import type { MachineView } from "../../units/core/service.ts";
import { type AgentFacts, type Facts, isUnknown, type Maybe, type Unknown } from "./core/facts.ts";
import { failure, usageError } from "./errors.ts";
import { ingressFacts } from "./ingress-facts.ts";
import type { LocalAgent } from "./local-agent.ts";
import type { AgentApi, DoctorOptions, DoctorPorts } from "./ports.ts";
import { type LinkTarget, probeLink } from "./probe-link.ts";

/** Null without an overlay. */
export type OverlaySettings = Maybe<{ readonly backend: string; readonly network: string | null } | null>;

export interface ClusterFacts
  extends Pick<Facts, "agent" | "links" | "overlay" | "versions" | "open" | "ingress"> {
  readonly network: OverlaySettings;
  /** From the agent, or from the subnet file that it left. */
  readonly addressRange: string | null;
  readonly memory: AgentStatus["memory"];
}

/** Probes that run at once. The agent accepts four overlay checks at a time. */
const concurrency = { links: 256, overlayChecks: 4 } as const;

type Failure = Unknown & { readonly isDenied: boolean };

async function attempt<Result>(work: () => Promise<Result> | Result): Promise<Result | Failure> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    const status = "status" in error.detail ? error.detail.status : 0;
    return { unknown: error.message, isDenied: status === 401 || status === 403 };
  }
}

export async function clusterFacts(
  local: LocalAgent,
  options: DoctorOptions,
  connect: DoctorPorts["connect"],
): Promise<ClusterFacts> {
  const { config, state, isSecured } = local;
  const own = config.tls.servers.tls;
  const loaded = await attempt(() =>
    clientTlsOptions({
      caFile: options.tls.caFile ?? own.caFile,
      certFile: options.tls.certFile ?? own.certFile,
      keyFile: options.tls.keyFile ?? own.keyFile,
    }),
  );
  // The agent's own files may be missing or damaged, which the certificate check reports.
  if (isUnknown(loaded) && Object.values(options.tls).some(Boolean)) throw usageError(loaded.unknown);
  const tls = isUnknown(loaded) ? {} : loaded;
  const client = connect(localEndpoint(config), tls);
  const absent: Failure = {
    unknown: state === "new" ? "this host is not in a cluster yet" : "the agent is not running",
    isDenied: false,
  };
  const ask = async <Result>(work: () => Promise<Result>): Promise<Result | Failure> =>
    state === "running" ? attempt(work) : absent;

  const reading = ask(() => client.status());
  const listing = reading.then((status) => (isUnknown(status) ? null : machinesOf(status, connect, tls)));
  const probing = async (): Promise<Facts["links"]> => {
    const status = await reading;
    if (isUnknown(status) || status.members.length === 0) {
      const targets = configuredTargets(local);
      const reason = isUnknown(status) ? status.unknown : "no server responds";
      if (targets.length === 0) return { unknown: reason };
      return probeAll(targets, [`hosts other than the configured servers: ${reason}`], tls);
    }
    // A secured cluster lists the addresses itself, so its probes need not wait for the leader.
    const { targets, unprobed } = clusterTargets(status, isSecured ? null : await listing, isSecured);
    return probeAll(targets, unprobed, isSecured ? {} : tls);
  };
  const routing = async (): Promise<Facts["ingress"]> => {
    const status = await reading;
    // Routes need a cluster from agent init, and only its leader lists them.
    if (!isSecured || isUnknown(status) || !status.members.some(({ leader }) => leader)) return null;
    return attempt(() => ingressFacts(client, status.self.name));
  };
  const [status, machines, links, overlay, settings, ingress] = await Promise.all([
    reading,
    listing,
    probing(),
    config.network.mode === "off" ? [] : ask(() => checkOverlay(client)),
    ask(() => overlaySettings(client)),
    routing(),
  ]);
  const backend = options.backend ?? (state === "new" ? defaultBackend(config) : undefined);
  const known = settings === null || isUnknown(settings) ? null : settings.network;
  const network =
    known ?? /^FLANNEL_NETWORK=(.+)$/m.exec(readOrEmpty(config.network.places[0].subnetFile))?.[1] ?? null;
  const configured: OverlaySettings = isUnknown(settings)
    ? { unknown: `the overlay's backend is unknown, so pass --backend (${settings.unknown})` }
    : settings;
  return {
    agent: agentFacts(state, status),
    links,
    overlay,
    ingress,
    addressRange: network,
    network: config.network.mode === "off" ? null : backend ? { backend, network } : configured,
    memory: isUnknown(status) ? undefined : status.memory,
    versions: isUnknown(status) ? status : versionFacts(status, machines, config),
    open: { clients: openClients(local, status), peers: openPeerAddressesOf(config) },
  };
}

/** The backend that `agent init` would choose. */
function defaultBackend({ network }: AgentConfig): string {
  return isPublicAddress(network.publicIps.ipv4 ?? "") ? "wireguard" : "vxlan";
}

function localEndpoint({ adminSocket, listenClient }: AgentConfig): string {
  if (adminSocket) return `unix://${adminSocket}`;
  const address = listenClient.find(({ tls }) => tls !== "only") ?? listenClient[0]!;
  if (address.path !== undefined) return `unix://${address.path}`;
  const host = ["0.0.0.0", "::"].includes(address.host) ? "127.0.0.1" : address.host;
  return `${address.tls === "only" ? "https" : "http"}://${placeOf({ ...address, host })}`;
}

function agentFacts(state: LocalAgent["state"], status: AgentStatus | Failure): AgentFacts {
  if (state !== "running") return { state };
  if (!isUnknown(status)) return { state, problems: status.problems };
  return status.isDenied ? { state, problems: status } : { state: "unresponsive", error: status.unknown };
}

/** The leader's list, which has the versions and client URLs that a worker's status lacks. */
async function machinesOf(
  status: AgentStatus,
  connect: DoctorPorts["connect"],
  tls: ConnectionOptions,
): Promise<readonly MachineView[] | null> {
  const urls = status.members.find(({ leader }) => leader)?.clientURLs.join() ?? "";
  const listed = await attempt(() => connect(urls, tls).machines());
  return isUnknown(listed) ? null : listed;
}

function targetsOf(host: string, kind: LinkTarget["kind"], urls: readonly string[]): LinkTarget[] {
  return urls.flatMap((text) => {
    const url = URL.parse(text);
    return url?.protocol.startsWith("http") ? [{ host: host || url.hostname, kind, url }] : [];
  });
}

/** Servers connect to all hosts. Workers connect only to the client ports of servers. */
function clusterTargets(
  { self, members, hosts }: AgentStatus,
  machines: readonly MachineView[] | null,
  isSecured: boolean,
): { targets: LinkTarget[]; unprobed: string[] } {
  const isServer = self.role === "server";
  const targets: LinkTarget[] = [];
  const unaddressed: string[] = [];
  const isLocal = ({ url }: LinkTarget): boolean => isLoopback(url.hostname.replace(/^\[|\]$/g, ""));
  const isOneHost = members.every(({ peerURLs }) => targetsOf("", "peer", peerURLs).every(isLocal));
  const addClient = (name: string, urls: readonly string[]): void => {
    // A loopback URL of another host would lead to this one.
    const usable = targetsOf(name, "client", urls).filter((target) => isOneHost || !isLocal(target));
    if (usable.length === 0) unaddressed.push(name);
    targets.push(...usable);
  };
  for (const { id, name, clientURLs, peerURLs } of members) {
    if (id === self.memberId) continue;
    addClient(name || id, clientURLs);
    if (isServer) targets.push(...targetsOf(name || id, "peer", peerURLs));
  }
  for (const { role, name, address, machineId } of isServer ? (hosts ?? []) : []) {
    if (role !== "worker") continue;
    const url = isSecured ? clientUrlOf(address) : machines?.find(({ id }) => id === machineId)?.clientUrl;
    addClient(name, url ? [url] : []);
  }
  const more = unaddressed.length > 1 ? ` and ${unaddressed.length - 1} more` : "";
  return {
    targets,
    unprobed: unaddressed
      .slice(0, 1)
      .map((name) => `no client URL outside loopback is known for ${name}${more}`),
  };
}

/** The servers that are known without the agent. */
function configuredTargets({ config, knownServers }: LocalAgent): LinkTarget[] {
  const { store, advertiseClientUrls, name } = config;
  if (store.type !== "member") return targetsOf("", "client", store.endpoints);
  const others = targetsOf(
    "",
    "client",
    knownServers.filter((url) => !advertiseClientUrls.includes(url)),
  );
  return [
    ...others.flatMap((target) => [target, ...targetsOf("", "peer", [peerUrlOf(target.url.hostname)])]),
    ...store.server.initialCluster.flatMap((member) =>
      member.name === name ? [] : targetsOf(member.name, "peer", member.peerUrls),
    ),
  ];
}

async function probeAll(
  targets: readonly LinkTarget[],
  unprobed: readonly string[],
  tls: ConnectionOptions,
): Promise<Facts["links"]> {
  return {
    probes: await inBatches(targets, concurrency.links, (target) => probeLink(target, tls)),
    unprobed,
  };
}

async function inBatches<Item, Result>(
  items: readonly Item[],
  size: number,
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (const batch of chunks(items, size)) results.push(...(await Promise.all(batch.map(work))));
  return results;
}

function chunks<Item>(items: readonly Item[], size: number): Item[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, at) =>
    items.slice(at * size, (at + 1) * size),
  );
}

async function checkOverlay(client: AgentApi): Promise<PeerCheck[]> {
  const leases = await client.leases();
  const subnets = leases.flatMap(({ self, subnet, subnet6 }) =>
    self ? [] : subnet6 ? [subnet, subnet6] : [subnet],
  );
  const checks = await inBatches(chunks(subnets, peersPerCheckMax), concurrency.overlayChecks, (some) =>
    client.checkPeers(some),
  ).then((all) => all.flat());
  if (checks.length > 0) return checks;
  const { problem, isWanted } = await client.network();
  if (problem !== null && isWanted) throw failure(`the overlay is down: ${problem}`);
  return [];
}

async function overlaySettings(client: AgentApi): Promise<OverlaySettings> {
  const { backend, network, problem, isWanted } = await client.network();
  if (backend !== null && problem === null) return { backend, network };
  // A host that cannot use the configured backend may report none, or the previous one.
  const stored = await client.networkConfig();
  const parsed = stored === null ? null : parseNetworkConfig(stored);
  const type = parsed?.ok ? parsed.config.backend.type : backend;
  if (type !== null) return { backend: type, network };
  return isWanted && problem !== null ? { unknown: problem } : null;
}

function versionFacts(
  { self, hosts = [], members, isOwnHostOnly }: AgentStatus,
  machines: readonly MachineView[] | null,
  { store }: LocalAgent["config"],
): Facts["versions"] {
  // The members of an external etcd are listed as servers, and run no agent.
  const agents = store.type === "etcd" ? hosts.filter(({ role }) => role === "worker") : hosts;
  const listed = isOwnHostOnly ? members.map(({ name }) => ({ name, version: "", machineId: "" })) : agents;
  const others = listed
    .filter(({ name }) => name !== self.name)
    .map(({ name, version }) => {
      const machine = machines?.find((each) => each.name === name);
      return { name, version: version || (machine ? (machine.version ?? "") : null) };
    });
  if (members.length === 0) return { unknown: "no server responds" };
  return { executable: agentVersion, agent: self.version, others };
}

function openClients({ config }: LocalAgent, status: AgentStatus | Failure): Maybe<string[]> {
  const addresses = openAddressesOf(config);
  if (addresses.length === 0) return [];
  if (isUnknown(status))
    return status.isDenied ? [] : { unknown: `cannot tell whether users are enabled: ${status.unknown}` };
  return status.warnings.some((text) => text.startsWith("no authentication")) ? addresses : [];
}
