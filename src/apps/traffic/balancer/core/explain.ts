/** `agent net explain web:8080`: compares each step from a name to the replicas with what this host's kernel has. */

import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import { addressBytes, isWithin } from "../../../../network/core/address.ts";
import type { Explanation } from "../../../../network/core/explain.ts";
import type { Step } from "../../../../network/core/way.ts";
import type { BalancerReport } from "../../../../units/core/report.ts";
import { type Endpoints, portsIn, serviceDomain, virtualRange } from "../../../spec/model/endpoints.ts";
import type { Membership } from "../../../spec/model/membership.ts";
import { fullName, resolveName } from "../../../spec/model/names.ts";
import { slotText } from "./elements.ts";
import { type BalancerHost, type Frontend, frontendsOf, idOf, ipv4Of, isFirewalled } from "./frontends.ts";

export interface ServiceExplanation {
  readonly destination: string;
  readonly service: string;
  readonly steps: readonly Step[];
  /** Whether a request would reach a healthy replica, as far as this host can tell. */
  readonly arrives: boolean;
  readonly advice: string;
}

export interface Destination {
  readonly text: string;
  readonly service: Endpoints;
  /** Null for the virtual IP. */
  readonly published: Endpoints["published"][number] | null;
}

export interface HostFacts {
  /** The destination's. */
  readonly membership?: Membership | undefined;
  /** The service that connects. Without it, the host does. */
  readonly client?: { readonly name: string; readonly membership: Membership | undefined } | undefined;
  readonly host: BalancerHost;
  readonly report: BalancerReport;
  /** The JSON listing of the balancer's table, or null if there is none. */
  readonly listing: readonly object[] | null;
  /** The overlay path to the virtual IP and to the replicas, by address. */
  readonly paths: ReadonlyMap<string, Explanation | null>;
}

/** Accepts `NAME[:PORT]`, `VIRTUAL-IP[:PORT]` and `HOST:PORT`, with an optional `/tcp` or `/udp`. A string is an error message. */
export function findDestination(
  text: string,
  services: ReadonlyMap<string, Endpoints>,
  hostNames: readonly string[],
  project: string = defaultProject,
  ownerOf: (address: string) => string | undefined = () => undefined,
): Destination | string {
  const [, host = "", port, protocol] = /^([\w.-]{1,253})(?::(\d{1,5})(?:\/(tcp|udp))?)?$/.exec(text) ?? [];
  if (host === "" || Number(port) === 0 || Number(port) > 65_535)
    return "the destination must be an IP address, SERVICE[:PORT] or HOST:PORT (example: web:8080)";
  const name = host.toLowerCase().replace(/\.$/, "");
  const isInDomain = name.endsWith(`.${serviceDomain}`);
  const all = [...services.values()];
  const bare = isInDomain ? name.slice(0, -serviceDomain.length - 1) : name;
  const service =
    services.get(fullName(bare, project)) ??
    services.get(resolveName(bare, new Set(services.keys()))) ??
    all.find(({ address }) => address === name) ??
    services.get(ownerOf(name) ?? "");
  if (service) return { text, service, published: null };
  if (addressBytes(name) && isWithin(name, virtualRange))
    return `no service has the virtual IP ${name}, so connections to it are refused; see agent service list`;
  const [label] = name.split(".");
  const isHost = name.includes(".") && !isInDomain ? true : [...hostNames, "localhost"].includes(label!);
  if (!isHost || port === undefined)
    return `"${host}" is not a valid IP address or the name of a service; see agent service list`;
  for (const wanted of protocol ? [protocol] : ["tcp", "udp"])
    for (const each of all) {
      const published = portsIn(each).find((one) => one.hostPort === Number(port) && one.protocol === wanted);
      if (published) return { text, service: each, published };
    }
  return `no service publishes port ${port}${protocol ? `/${protocol}` : ""}; add Publish= to the service`;
}

export function explainService(
  { text, service, published }: Destination,
  facts: HostFacts,
): ServiceExplanation {
  const steps: Step[] = [];
  let problem: string | undefined;
  const check = (wanted: string, isPresent: boolean, advice = ""): boolean => {
    steps.push({ wanted, state: isPresent ? "present" : "missing", found: null });
    if (!isPresent) problem ??= advice;
    return isPresent;
  };
  const result = (): ServiceExplanation => ({
    destination: text,
    service: service.name,
    steps,
    arrives: problem === undefined,
    advice:
      problem ??
      (published
        ? "This host's rules are in place. Only this host was checked; to check another, run this command there."
        : "This host's rules are in place. A virtual IP does not map ports, so use the port that the replicas listen on."),
  });
  const { name, address, replicas } = service;
  const id = idOf(
    published
      ? { kind: published.protocol, key: String(published.hostPort) }
      : { kind: "virtual", key: address },
  );
  const repair = "The agent restores this within seconds; if it does not, see the agent's log.";
  check(
    published
      ? `port ${id} is published by ${name}`
      : `${name}.${serviceDomain} has the virtual IP ${address}`,
    true,
  );
  const [rule, advice] = isolationStep(name, published !== null, facts) ?? [];
  if (rule && !check(rule, advice === undefined, advice)) return result();
  if (published?.address) {
    const isThere =
      text.replace(/^localhost/, "127.0.0.1").startsWith(`${published.address}:`) &&
      !(facts.client && published.address === "127.0.0.1");
    if (
      !check(
        `destination address ${published.address}`,
        isThere,
        `This port is published only on ${published.address}.`,
      )
    )
      return result();
  }
  const refusal = `Connections are refused until a replica is healthy; run agent service status ${name}`;
  if (!check(`listed replicas: ${replicas.length}`, replicas.length > 0, refusal)) return result();
  if (!check("balancer on this host", !facts.report.problem, facts.report.problem)) return result();
  const frontend = frontendsOf(service, facts.host).find((each) => idOf(each) === id);
  if (published) {
    const busy = `Another program on this host listens on ${id}; stop it, or publish another port.`;
    const isFree = !facts.report.busyPorts.includes(id);
    if (!check(`port ${id} is ${isFree ? "free" : "in use"} on this host`, isFree, busy)) return result();
    const localOnly = "This port is published only on hosts that have a healthy replica.";
    if (published.localOnly && !check("replica on this host", frontend !== undefined, localOnly))
      return result();
    const { firewall, firewallProblem } = facts.report;
    if (firewall && isFirewalled(frontend)) {
      const step = `the input rules of ${firewall} decide which other machines may connect`;
      const closed = `The kernel cannot apply them (${firewallProblem}), so the port is closed; publish it on an address to open it.`;
      if (!firewallProblem) check(step, true);
      else if (!published.address) check(step, false, closed);
    }
  } else
    check(`route ${virtualRange}`, facts.paths.get(address)?.route?.destination === virtualRange, repair);
  if (!frontend?.targets.length) {
    check(`replica that serves ${id}`, false, refusal);
    return result();
  }
  const inKernel = kernelTargets(frontend, facts.listing ?? []);
  for (const target of frontend.targets) {
    const [replicaAddress = ""] = target.split(":");
    const unit = replicas.find((replica) => ipv4Of(replica) === replicaAddress)?.unit;
    check(`nftables rule to ${target} (${unit})`, inKernel.includes(target), repair);
    const path = facts.paths.get(replicaAddress);
    if (!path || path.target === "outside" || path.target === "this-host") continue;
    const where = path.target === "peer" ? `on ${path.lease?.publicIp}` : "on this host";
    const advice = `${path.advice}; see agent net explain ${replicaAddress}`;
    check(`overlay path to ${replicaAddress}${path.arrives ? ` ${where}` : ""}`, path.arrives, advice);
  }
  return result();
}

/** Null if isolation does not concern the connection. With advice if it blocks it. */
function isolationStep(
  name: string,
  isPublished: boolean,
  { membership, client, host }: HostFacts,
): [step: string, advice?: string] | null {
  const [theirs, ours] = [membership, client?.membership].map(
    (each) => each?.networks.map((network) => network.name) ?? [],
  ) as [string[], string[]];
  if (ours.length === 0)
    ours.push(...new Set(client?.membership?.replicas.flatMap((each) => each.clientOf ?? [])));
  const blocked = (rule: string): string =>
    `Blocked by the rule "${rule}" of the nftables table argosy-isolation:`;
  if (isPublished || theirs.length === 0)
    return client?.membership?.replicas.some(({ isInternal }) => isInternal)
      ? [
          `a way out for ${client.name}`,
          `${blocked("internal network")} all its networks (${ours.join(", ")}) are internal. Add it to one that is not.`,
        ]
      : null;
  const accepts = `${blocked("no common network")} ${name} is on ${theirs.join(", ")}`;
  if (!client)
    return membership!.replicas.every(({ addresses: [address = ""] }) => isWithin(address, host.subnet))
      ? [`${name} is isolated, and a host reaches its own replicas; pass --from SERVICE for another client`]
      : [
          `access from this host to ${name}`,
          `${accepts}, and a host reaches only its own replicas. Publish a port, or pass --from SERVICE for another client.`,
        ];
  const common = ours.filter((network) => theirs.includes(network));
  const step = `a common network of ${client.name} and ${name}`;
  return common.length > 0
    ? [`${step}: ${common.join(", ")}`]
    : [
        step,
        `${accepts}, and ${client.name} is on ${ours.join(", ") || "none"}. Put both on one network, or publish a port.`,
      ];
}

type Concatenation = { concat: (string | number)[] };
interface ListedObject {
  readonly map?: { name: string; elem?: [Concatenation, string | Concatenation][] };
  readonly rule?: { chain: string };
}

/** The targets that the kernel's rule for this number of targets can select (see elements.ts). */
function kernelTargets({ kind, key, targets }: Frontend, listing: readonly ListedObject[]): string[] {
  const firstSlot = targets.length ** 2;
  const slots = new Set(targets.map((_, index) => slotText(firstSlot + index)));
  const hasRule = listing.some(
    ({ rule }) => rule?.chain === `${kind}_pick` && JSON.stringify(rule).includes(`"offset":${firstSlot}}`),
  );
  const elements = listing.find(({ map }) => map?.name === `${kind}_targets`)?.map?.elem ?? [];
  return elements
    .filter(([{ concat }]) => hasRule && String(concat[0]) === key && slots.has(String(concat[1])))
    .map(([, value]) => (typeof value === "string" ? value : value.concat.join(":")));
}
