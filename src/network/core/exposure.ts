/**
 * Where an overlay would cross the internet in plain text. The path between two hosts is public if either has a public address. The
 * operator can accept that for the cluster, with `AllowUnencrypted` in the configuration, or for one host when it joins.
 */
import type { Problem } from "../../base/problem.ts";
import { isPrivateAddress, isPublicAddress } from "./address-scope.ts";
import { type NetworkConfig, parseNetworkConfig } from "./config.ts";

export interface OverlayHost {
  readonly address: string;
  /** It joined with `--no-encrypt`. */
  readonly allowsUnencrypted?: boolean | undefined;
}

export type Interfaces = Readonly<Record<string, readonly { readonly address: string }[] | undefined>>;

/** Devices of containers and virtual machines, through which other hosts cannot reach this one. */
const localDevice = /^(lo$|flannel|cni|docker|podman|veth|virbr|lx[cd]br|incusbr|br-[0-9a-f]{12}$)/;
/** With `alloc` and `extension`, the operator's own software carries the packets. */
const plainBackends: readonly string[] = ["vxlan", "udp", "ipip", "host-gw"];
const listedMax = 3;

/** True if the overlay sends plain text, and the operator has not accepted that for public addresses. */
export function needsPrivatePaths({ backend, allowUnencrypted }: NetworkConfig): boolean {
  return plainBackends.includes(backend.type) && !allowUnencrypted;
}

/** The problem of an overlay between these hosts, if it has one. `configText` is the stored JSON. */
export function plainOverlayProblem(configText: string, hosts: readonly OverlayHost[]): Problem | null {
  const addresses = exposedAddresses(configText, hosts);
  if (addresses === null) return null;
  const accepted = shellWord(withFields(configText, { AllowUnencrypted: true }));
  return {
    problem: `network: the overlay sends the traffic between containers in plain text over the public ${addresses}`,
    advice: `${encryptionAdvice(configText)}. To keep it unencrypted, run agent net config set ${accepted}`,
  };
}

/** Why `joining` must not join the overlay of `hosts`, or null if it may. */
export function plainJoinProblem(
  configText: string,
  joining: OverlayHost,
  hosts: readonly OverlayHost[],
): string | null {
  const addresses = joining.allowsUnencrypted ? null : exposedAddresses(configText, [joining, ...hosts]);
  if (addresses === null) return null;
  return (
    `the cluster's overlay is not encrypted, and would send this host's traffic in plain text over the public ${addresses}; ` +
    `${encryptionAdvice(configText)}. To join without encryption, pass --no-encrypt`
  );
}

/** Such as "address 203.0.113.1". Null if no path is exposed. */
function exposedAddresses(configText: string, hosts: readonly OverlayHost[]): string | null {
  const verdict = parseNetworkConfig(configText);
  if (!verdict.ok || !needsPrivatePaths(verdict.config)) return null;
  const addresses = new Set(hosts.filter((host) => !host.allowsUnencrypted).map((host) => host.address));
  const exposed = [...addresses].filter(isPublicAddress);
  if (addresses.size < 2 || exposed.length === 0) return null;
  const more = exposed.length > listedMax ? ` and ${exposed.length - listedMax} more` : "";
  return `${exposed.length === 1 ? "address" : "addresses"} ${exposed.slice(0, listedMax).join(", ")}${more}`;
}

export function encryptionCommand(configText: string): string {
  return `agent net config set ${shellWord(withBackend(configText, "wireguard"))}`;
}

function encryptionAdvice(configText: string): string {
  const command = encryptionCommand(configText);
  return `to encrypt it, check each host with agent doctor --backend wireguard, allow UDP 51820 between the hosts, run ${command} on a server, and restart the services`;
}

/** Prefers another device, because a private address on the public one may only anchor a floating IP, as on DigitalOcean. */
export function privateAddressBeside(publicAddress: string, interfaces: Interfaces): string | null {
  const all = Object.entries(interfaces).flatMap(([device, addresses = []]) =>
    addresses.map(({ address }) => ({ address, device })),
  );
  const publicDevice = all.find(({ address }) => address === publicAddress)?.device;
  const usable = all.filter(({ address, device }) => isPrivateAddress(address) && !localDevice.test(device));
  return (usable.find(({ device }) => device.split(":")[0] !== publicDevice) ?? usable[0])?.address ?? null;
}

/** Keeps the other fields and the path MTU. */
export function withBackend(configText: string, type: "vxlan" | "wireguard"): string {
  const MTU = fieldNamed(fieldNamed(JSON.parse(configText), "Backend"), "MTU");
  return withFields(configText, { Backend: { Type: type, MTU }, AllowUnencrypted: undefined });
}

/** Sets fields of a configuration, whose names are case-insensitive. Undefined removes one. */
export function withFields(configText: string, fields: Readonly<Record<string, unknown>>): string {
  const replaced = Object.keys(fields).map((name) => name.toLowerCase());
  const others = Object.entries(JSON.parse(configText)).filter(
    ([name]) => !replaced.includes(name.toLowerCase()),
  );
  return JSON.stringify({ ...Object.fromEntries(others), ...fields });
}

export function fieldNamed(object: unknown, name: string): unknown {
  return Object.entries(object ?? {}).find(([each]) => each.toLowerCase() === name.toLowerCase())?.[1];
}

function shellWord(json: string): string {
  return `'${json.replaceAll("'", "\\u0027")}'`;
}
