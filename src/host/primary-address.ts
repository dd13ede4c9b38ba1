/** The address of this host that others would use, as far as the interfaces and the routes tell. */
import { isIPv4 } from "node:net";
import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";
import { readOrEmpty } from "./read-file.ts";

/** Marks the address that moves between hosts. Node lists it as an interface of this name. */
export const ingressLabel = "argosy:ingress";
/** Marks the public address of a host behind 1:1 NAT. */
export const natLabel = "lo:argosy";

/** By what others reach this host, whose clients are told `advertised`: a name, or loopback where only this host's clients are served, will not do. */
export function addressForOthers(advertised: string): string {
  return isIPv4(advertised) && !advertised.startsWith("127.") ? advertised : primaryAddress();
}

/** An IPv4 address of the interface of the default route, else one that has neighbours, else any that is not loopback, or 127.0.0.1. */
export function primaryAddress(): string {
  return primaryOf(readInterfaces(), readOrEmpty("/proc/net/route"));
}

/**
 * The choice, from the interfaces and the text of /proc/net/route. The first interface will not do: after a restart the overlay's
 * device is there, too, and its address is good for packets of containers only.
 */
export function primaryOf(interfaces: NodeJS.Dict<NetworkInterfaceInfo[]>, table: string): string {
  const outward = defaultInterface(table);
  const found = Object.entries(interfaces).flatMap(([name, addresses = []]) =>
    addresses
      .filter(({ family, internal }) => family === "IPv4" && !internal)
      .map(({ address, cidr }) => ({ address, isOutward: name === outward, isAlone: cidr?.endsWith("/32") })),
  );
  const best =
    found.find(({ isOutward }) => isOutward) ?? found.find(({ isAlone }) => !isAlone) ?? found.at(0);
  return best?.address ?? "127.0.0.1";
}

/** Columns: interface, destination, gateway, flags, references, uses, metric, mask. The kernel lists the preferred one first. */
function defaultInterface(table: string): string | undefined {
  const rows = table.split("\n").map((line) => line.trim().split(/\s+/));
  return rows.find((columns) => columns[1] === "00000000" && columns[7] === "00000000")?.[0];
}

/** The host's own addresses. */
export function readInterfaces(): ReturnType<typeof networkInterfaces> {
  const { [ingressLabel]: _moving, ...own } = allInterfaces();
  return own;
}

export function natAddress(): string | null {
  return allInterfaces()[natLabel]?.[0]?.address ?? null;
}

export function hasIngressAddress(): boolean {
  return ingressLabel in allInterfaces();
}

/** Empty where netlink sockets are forbidden, for example by systemd's RestrictAddressFamilies=. */
export function allInterfaces(): ReturnType<typeof networkInterfaces> {
  try {
    return networkInterfaces();
  } catch {
    return {};
  }
}
