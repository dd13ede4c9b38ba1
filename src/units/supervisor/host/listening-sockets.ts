/** Sockets and pipes that wait for a service: opened here, served by whoever gets their descriptors. */
import { chmodSync, chownSync, constants, mkdirSync, openSync, rmSync, statSync } from "node:fs";
import { dirname } from "node:path";
import ipaddr from "ipaddr.js";
import { readAccounts } from "../../../host/processes/accounts.ts";
import type { Listen, ListenAddress, SocketSettings } from "../core/directives/socket-keys.ts";
import { type Libc, type SocketOption, SystemCallError } from "./libc.ts";

const families = { unix: 1, ipv4: 2, ipv6: 10 } as const;
const kinds = { stream: 1, datagram: 2, packets: 5 } as const;
/** Level and name of socket options. */
const options = {
  reuseAddress: [1, 2],
  keepAlive: [1, 9],
  reusePort: [1, 15],
  noDelay: [6, 1],
  ipv6Only: [41, 26],
} as const;

/** Opens all of them, or none. Throws what the first that cannot be opened says. */
export async function openListeners(settings: SocketSettings, libc: Libc): Promise<number[]> {
  const accounts = await readAccounts();
  const owner = {
    uid: settings.user === null ? -1 : (accounts.user(settings.user)?.uid ?? -1),
    gid: settings.group === null ? -1 : (accounts.gid(settings.group) ?? -1),
  };
  const descriptors: number[] = [];
  try {
    for (const listen of settings.listen) {
      const path = pathOf(listen);
      if (path !== null) mkdirSync(dirname(path), { recursive: true, mode: settings.directoryMode });
      descriptors.push(
        listen.kind === "fifo" ? openPipe(listen.path, libc) : openSocket(listen, settings, libc),
      );
      if (path === null) continue;
      chmodSync(path, settings.mode);
      if (owner.uid >= 0 || owner.gid >= 0) chownSync(path, owner.uid, owner.gid);
    }
    return descriptors;
  } catch (error) {
    for (const descriptor of descriptors) libc.close(descriptor);
    throw error;
  }
}

/** Removes what `openListeners` has made in the file system. */
export function removeListeners({ listen }: SocketSettings): void {
  for (const path of listen.map(pathOf)) if (path !== null) rmSync(path, { force: true });
}

function pathOf(listen: Listen): string | null {
  if (listen.kind === "fifo") return listen.path;
  return listen.address.type === "path" ? listen.address.path : null;
}

/** For both ends, so that it never says that nobody writes any more. */
function openPipe(path: string, libc: Libc): number {
  if (!statSync(path, { throwIfNoEntry: false })?.isFIFO()) libc.makeFifo(path);
  return openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
}

function openSocket(listen: Exclude<Listen, { kind: "fifo" }>, settings: SocketSettings, libc: Libc): number {
  const { address, kind } = listen;
  // What an earlier one has left at the place.
  if (address.type === "path" && statSync(address.path, { throwIfNoEntry: false })?.isSocket())
    rmSync(address.path);
  const open = (to: ListenAddress): number =>
    libc.listen({
      kind: kinds[kind],
      address: addressBytes(to),
      options: to.type === "ip" ? optionsFor(kind, to.host, settings) : [],
      backlog: kind === "datagram" ? null : settings.backlog,
    });
  try {
    return open(address);
  } catch (error) {
    // A host without IPv6 still has any address of the other family.
    const withoutIpv6 = error instanceof SystemCallError && /EAFNOSUPPORT|EADDRNOTAVAIL/.test(error.message);
    if (address.type === "ip" && address.host === "::" && withoutIpv6)
      return open({ ...address, host: "0.0.0.0" });
    throw error;
  }
}

function optionsFor(kind: string, host: string, settings: SocketSettings): SocketOption[] {
  const wanted: [name: keyof typeof options, on: boolean][] = [
    ["reuseAddress", true],
    ["reusePort", settings.reusePort],
    ["keepAlive", settings.keepAlive],
    ["noDelay", settings.noDelay && kind === "stream"],
  ];
  const chosen = wanted.filter(([, on]) => on).map(([name]): SocketOption => [...options[name], 1]);
  return host.includes(":") ? [...chosen, [...options.ipv6Only, settings.ipv6Only ? 1 : 0]] : chosen;
}

/** struct sockaddr of each family. */
function addressBytes(address: ListenAddress): Buffer {
  if (address.type !== "ip") {
    const name = address.type === "path" ? `${address.path}\0` : `\0${address.name}`;
    const bytes = Buffer.from(`\0\0${name}`);
    bytes.writeUInt16LE(families.unix);
    // sun_path has 108 bytes.
    if (bytes.length > 110) throw new Error(`socket address ${name.trim()} is too long`);
    return bytes;
  }
  const ipv6 = address.host.includes(":");
  const bytes = Buffer.alloc(ipv6 ? 28 : 16);
  bytes.writeUInt16LE(ipv6 ? families.ipv6 : families.ipv4);
  bytes.writeUInt16BE(address.port, 2);
  if (ipv6) bytes.set(ipv6Bytes(address.host), 8);
  else Buffer.from(address.host.split(".").map(Number)).copy(bytes, 4);
  return bytes;
}

function ipv6Bytes(host: string): number[] {
  // URL rewrites a dotted IPv4 suffix in hexadecimal; ipaddr.js would read `::a.b.c.d` as `::ffff:a.b.c.d`.
  return ipaddr.IPv6.parse(new URL(`http://[${host}]`).hostname.slice(1, -1)).toByteArray();
}
