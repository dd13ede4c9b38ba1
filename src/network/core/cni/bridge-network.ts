/**
 * What a configuration of our own type asks for (flannel.md 6.3): containers on a bridge, with addresses of this host's subnet. Names and
 * meanings of the fields are those of the standard plugins bridge, host-local and portmap.
 */
import {
  type AddressText,
  addressBytes,
  baseOf,
  familyOf,
  type PrefixText,
  prefixParts,
} from "../address.ts";
import { fieldOf } from "../json.ts";
import type { CniCall } from "./call.ts";
import { cniError } from "./errors.ts";
import {
  type Fields,
  fieldsOf,
  flagOf,
  isInterfaceName,
  listOf,
  numberOf,
  pathOf,
  textOf,
} from "./fields.ts";
import { type PortMapping, parsePortMappings } from "./port-mapping.ts";
import type { SubnetFacts } from "./subnet-facts.ts";

export const defaultBridge = "cni0";
/** A CNI network of its own, so that a container runtime's garbage collection leaves these addresses alone. */
export const replicaNetwork = "argosy-replicas";

/** A route in the container; without a gateway it goes over the bridge's own address. */
export interface ContainerRoute {
  readonly destination: PrefixText;
  readonly gateway: AddressText | null;
}

export interface BridgeNetwork {
  readonly bridge: string;
  readonly mtu: number;
  /** The bridge gets the gateway's address, and the host forwards. */
  readonly isGateway: boolean;
  readonly isDefaultGateway: boolean;
  /** Replace another address of this family on the bridge instead of refusing. */
  readonly forceAddress: boolean;
  /** Whether a container reaches itself through its own published port. */
  readonly hairpin: boolean;
  /** Containers of this network do not reach each other. */
  readonly isolated: boolean;
  /** Hide containers behind the host when they talk to the world. The overlay is never the world. */
  readonly masquerade: boolean;
  /** One a family, in the order of subnet.env; the address is the gateway's. */
  readonly subnets: readonly PrefixText[];
  readonly overlay: readonly PrefixText[];
  readonly routes: readonly ContainerRoute[];
  /** Where host-local keeps addresses: a directory a network. */
  readonly addressDirectory: string;
  /** Addresses that the runtime asks for. */
  readonly requested: readonly AddressText[];
  /** A second ADD replaces the interface and keeps its addresses. The CNI specification requires an error instead. */
  readonly reattaches?: true;
  /** The container is not a port of the bridge. */
  readonly isRouted?: boolean;
  /** MAC that the runtime asks for. */
  readonly mac: string | null;
  readonly portMappings: readonly PortMapping[];
  readonly dns: Fields;
}

/** What the plugin bridge can do and this one does not: refused instead of ignored. */
const unsupported = ["vlan", "vlanTrunk", "promiscMode", "macspoofchk"];

/** Throws CniError. */
export function parseBridgeNetwork(call: CniCall, facts: SubnetFacts): BridgeNetwork {
  const { config, args } = call;
  for (const field of unsupported) if (fieldOf(config, field)) throw unsupportedField(field);
  const routes = parseIpam(fieldOf(config, "ipam"));
  const runtime = fieldsOf(fieldOf(config, "runtimeConfig"), "runtimeConfig");
  const isDefaultGateway = flagOf(fieldOf(config, "isDefaultGateway"), "isDefaultGateway", true);
  return {
    bridge: bridgeOf(textOf(fieldOf(config, "bridge"), "bridge", defaultBridge)),
    mtu: fieldOf(config, "mtu") ? numberOf(fieldOf(config, "mtu"), "mtu", [68, 65535]) : facts.mtu,
    isGateway: isDefaultGateway || flagOf(fieldOf(config, "isGateway"), "isGateway", true),
    isDefaultGateway,
    forceAddress: flagOf(fieldOf(config, "forceAddress"), "forceAddress", false),
    hairpin: flagOf(fieldOf(config, "hairpinMode"), "hairpinMode", true),
    isolated: flagOf(fieldOf(config, "portIsolation"), "portIsolation", false),
    masquerade: flagOf(fieldOf(config, "ipMasq"), "ipMasq", !facts.masquerades),
    subnets: facts.subnets,
    overlay: facts.networks,
    routes: [...routes, ...facts.networks.map((destination) => ({ destination, gateway: null }))],
    addressDirectory: addressDirectoryOf(call),
    requested: requestedAddresses(config, runtime, args),
    ...(call.name === replicaNetwork && { reattaches: true, isRouted: fieldOf(config, "routed") === true }),
    mac: macOf(textOf(fieldOf(runtime, "mac"), "runtimeConfig.mac", args.get("MAC") ?? null)),
    portMappings: parsePortMappings(fieldOf(runtime, "portMappings")),
    dns: fieldsOf(fieldOf(config, "dns"), "dns"),
  };
}

/** Where host-local keeps the addresses of a network. Throws CniError. */
export function addressDirectoryOf({ name, config }: CniCall): string {
  const ipam = fieldsOf(fieldOf(config, "ipam"), "ipam");
  return `${pathOf(fieldOf(ipam, "dataDir"), "ipam.dataDir", "/var/lib/cni/networks")}/${name}`;
}

function bridgeOf(name: string): string {
  if (isInterfaceName(name)) return name;
  throw invalid(`bridge name ${JSON.stringify(name)}`);
}

function parseIpam(value: unknown): ContainerRoute[] {
  const ipam = fieldsOf(value, "ipam");
  if (textOf(fieldOf(ipam, "type"), "ipam.type", "host-local") !== "host-local")
    throw unsupportedField("ipam.type");
  for (const field of ["subnet", "ranges", "rangeStart", "rangeEnd"])
    if (fieldOf(ipam, field)) throw unsupportedField(`ipam.${field}`);
  return listOf(fieldOf(ipam, "routes"), "ipam.routes").map((route) =>
    parseRoute(fieldsOf(route, "ipam.routes")),
  );
}

function unsupportedField(field: string): Error {
  return cniError(
    "unsupportedField",
    `${field} is not supported by this plugin`,
    'addresses are allocated from subnet.env; for other setups, use type "flannel" with a delegate',
  );
}

function parseRoute(route: Fields): ContainerRoute {
  const destination = textOf(fieldOf(route, "dst"), "ipam.routes[].dst", "");
  const gateway = textOf(fieldOf(route, "gw"), "ipam.routes[].gw", null);
  if (!prefixParts(destination)) throw invalid(`route destination ${JSON.stringify(destination)}`);
  if (gateway !== null && (!addressBytes(gateway) || familyOf(gateway) !== familyOf(destination)))
    throw invalid(`route gateway ${gateway}`);
  return { destination, gateway };
}

/** In the order in which host-local asks: the runtime's, those of args.cni, and IP of CNI_ARGS. With or without a length. */
function requestedAddresses(
  config: Fields,
  runtime: Fields,
  args: ReadonlyMap<string, string>,
): AddressText[] {
  const cni = fieldsOf(fieldOf(fieldsOf(fieldOf(config, "args"), "args"), "cni"), "args.cni");
  const given = [
    ...listOf(fieldOf(runtime, "ips"), "runtimeConfig.ips"),
    ...listOf(fieldOf(cni, "ips"), "args.cni.ips"),
    ...(args.get("IP") ?? "").split(",").filter((text) => text !== ""),
  ];
  return given.map((text) => {
    const address = typeof text === "string" && text.includes("/") ? baseOf(text) : text;
    if (typeof address !== "string" || !addressBytes(address)) throw invalid(`requested address ${text}`);
    return address;
  });
}

function macOf(text: string | null): string | null {
  if (text === null || /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/i.test(text)) return text?.toLowerCase() ?? null;
  throw invalid(`requested MAC address ${text}`);
}

function invalid(what: string): Error {
  return cniError("configuration", `${what} is not valid`);
}
