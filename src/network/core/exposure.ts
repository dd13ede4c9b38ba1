/** The warning of `agent init`, `agent join` and `agent doctor` about an unencrypted overlay on a public address. */
import type { BackendConfig } from "./backends/table.ts";
import { parseNetworkConfig } from "./config.ts";
import { contains, parseIpv4, parsePrefix } from "./ipv4.ts";

export interface ExposureFacts {
  /** The advertised address. */
  readonly address: string;
  readonly interfaces: Readonly<Record<string, readonly { readonly address: string }[] | undefined>>;
  readonly role: "server" | "worker";
  /** Null before `agent init`. `networkConfig` is the stored JSON, or null without an overlay. */
  readonly cluster: { readonly networkConfig: string | null } | null;
}

export interface Exposure {
  readonly problem: string;
  /** Alternatives, each a whole sentence. */
  readonly remedies: readonly string[];
}

/** RFC 1918, and RFC 6598, which some clouds and VPNs use. */
const privateRanges = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10"];
const unroutedRanges = ["0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "198.18.0.0/15", "224.0.0.0/3"];
/** Devices of containers and virtual machines, through which other hosts cannot reach this one. */
const localDevice = /^(lo$|flannel|cni|docker|podman|veth|virbr|lx[cd]br|incusbr|br-[0-9a-f]{12}$)/;

function isIn(ranges: readonly string[], text: string): boolean {
  const address = parseIpv4(text);
  return address !== null && ranges.some((range) => contains(parsePrefix(range)!, address));
}

export function isPublicAddress(address: string): boolean {
  return parseIpv4(address) !== null && !isIn([...privateRanges, ...unroutedRanges], address);
}

/** Null if only mutual TLS and WireGuard are exposed, which are made for untrusted networks. */
export function exposureOf(facts: ExposureFacts): Exposure | null {
  const { address, role, cluster } = facts;
  const text = cluster ? cluster.networkConfig : '{"Network":"10.0.0.0/16","Backend":{"Type":"vxlan"}}';
  if (text === null || !isPublicAddress(address)) return null;
  const parsed = parseNetworkConfig(text);
  const traffic = parsed.ok ? plainTraffic(parsed.config.backend) : null;
  if (!parsed.ok || traffic === null) return null;
  const ports = role === "server" ? "TCP 2379 and 2380 are" : "TCP 2379 is";
  const own = privateAddress(facts);
  const advertise = own ? `--advertise ${own.address} (${own.device})` : "--advertise PRIVATE_ADDRESS";
  return {
    problem:
      `${address} is a public address, and the overlay on it (${parsed.config.backend.type}, ${traffic}) is unencrypted and unauthenticated. ` +
      "Anyone on the path can read the traffic between containers, and anyone who can reach the address can inject packets. " +
      `${ports} exposed too, but protected by mutual TLS.`,
    remedies: [
      cluster
        ? `To encrypt it, as agent init --encrypt does, allow UDP 51820 between the hosts, run agent net config set '${withWireguard(text)}' on a server, and restart the services.`
        : "To encrypt it, run agent init --encrypt.",
      // The tunnel's socket listens on all addresses, so a private network alone does not prevent injection.
      `Or use a private network on every host, and block ${traffic} from the internet. On ${address}, ${cluster ? "run agent reset (on the only server, that deletes the cluster), then " : ""}pass ${advertise} to agent init, join or machine add.`,
    ],
  };
}

function plainTraffic(backend: BackendConfig): string | null {
  if (backend.type === "vxlan" || backend.type === "udp") return `UDP ${backend.port ?? 8472}`;
  if (backend.type === "ipip") return "IP protocol 4";
  return backend.type === "host-gw" ? "routed packets" : null;
}

/** Prefers another device, because a private address on the public one may only anchor a floating IP, as on DigitalOcean. */
function privateAddress(facts: ExposureFacts): { address: string; device: string } | undefined {
  const all = Object.entries(facts.interfaces).flatMap(([device, addresses = []]) =>
    addresses.map(({ address }) => ({ address, device })),
  );
  const publicDevice = all.find(({ address }) => address === facts.address)?.device;
  const usable = all.filter(
    ({ address, device }) => isIn(privateRanges, address) && !localDevice.test(device),
  );
  return usable.find(({ device }) => device.split(":")[0] !== publicDevice) ?? usable[0];
}

/** Keeps the other fields and the path MTU. Names are case-insensitive. The result fits between a shell's single quotes. */
function withWireguard(config: string): string {
  const fields = Object.entries<object>(JSON.parse(config));
  const backend = fields.find(([name]) => /^backend$/i.test(name));
  const MTU = Object.entries(backend?.[1] ?? {}).find(([name]) => /^mtu$/i.test(name))?.[1];
  const others = Object.fromEntries(fields.filter((field) => field !== backend));
  return JSON.stringify({ ...others, Backend: { Type: "wireguard", MTU } }).replaceAll("'", "\\u0027");
}
