/** The URLs of flags (etcd.md section 1): http, https, unix and unixs, with nothing behind the host and port. */
import { withHost } from "../base/address-text.ts";
import { ConfigError } from "../base/config-error.ts";

/** Where to listen: a host name or address and a port, or the file of a unix socket. */
export interface ListenAddress {
  /** Empty for a unix socket. */
  readonly host: string;
  /** 0 for a unix socket. */
  readonly port: number;
  /** The flag that said so, for errors. */
  readonly flag: string;
  /** The file of a unix socket. */
  readonly path?: string;
  /** Absent: plain. `optional`: the address was given under both schemes, and a connection's first byte decides. */
  readonly tls?: "only" | "optional";
  /** `0.0.0.0` covers IPv6 too, unless `limitWildcards` sets this. */
  ipv4Only?: boolean;
}

/** A comma list of http://host:port, https://host:port, unix://path and unixs://path. */
export function urls(flag: string, text: string): string[] {
  const list = text
    .split(",")
    .map((piece) => piece.trim())
    .filter((piece) => piece !== "");
  if (list.length === 0)
    throw new ConfigError(flag, `is empty; give URLs such as http://10.0.0.1:${usualPort(flag)}`);
  const withHosts = flag.includes("listen") ? list.map((piece) => withHost(piece, "0.0.0.0")) : list;
  return [...new Set(withHosts.map((piece) => canonical(flag, piece)))];
}

/** Servers to connect to: URLs, `host:port`, or `:port` for this host. `secure` chooses the scheme where there is none. */
export function endpointUrls(flag: string, text: string, secure: boolean): string[] {
  const complete = (piece: string): string =>
    withHost(/^[^/]*:\d+$/.test(piece) ? `${secure ? "https" : "http"}://${piece}` : piece);
  return urls(
    flag,
    text
      .split(",")
      .map((piece) => complete(piece.trim()))
      .join(),
  );
}

/** What servers or clients usually call, whichever the flag is about. */
function usualPort(flag: string): number {
  return flag === "initial-cluster" || flag.includes("peer") ? 2380 : 2379;
}

function canonical(flag: string, piece: string): string {
  const socket = /^(unixs?):\/\/(.+)$/i.exec(piece);
  if (socket) return `${socket[1]!.toLowerCase()}://${socket[2]}`;
  const url = URL.canParse(piece) ? new URL(piece) : null;
  if (url?.protocol === "unix:" || url?.protocol === "unixs:")
    throw new ConfigError(flag, `"${piece}" has no socket path; write ${url.protocol}///run/etcd.sock`);
  if (!url || url.hostname === "")
    throw new ConfigError(flag, `"${piece}" is not a URL such as http://10.0.0.1:${usualPort(flag)}`);
  if (url.protocol !== "http:" && url.protocol !== "https:")
    throw new ConfigError(flag, `"${piece}" must start with http://, https://, unix:// or unixs://`);
  if ((url.pathname !== "/" && url.pathname !== "") || url.search !== "" || url.username !== "") {
    throw new ConfigError(flag, `"${piece}" must be scheme, host and port only`);
  }
  // URL forgets a port that is the scheme's own; the text has it.
  const port = url.port || /:0*(\d+)\/?$/.exec(piece)?.[1];
  if (port === undefined)
    throw new ConfigError(
      flag,
      `"${piece}" has no port; write ${url.protocol}//${url.hostname}:${usualPort(flag)}`,
    );
  return `${url.protocol}//${url.hostname}:${port}`;
}

/** Of one URL that `urls` returned. */
export function listenAddress(flag: string, text: string): ListenAddress {
  const tls = isTls(text) ? { tls: "only" as const } : {};
  const path = socketPath(text);
  if (path !== null) return { host: "", port: 0, flag, path, ...tls };
  const { hostname, port } = hostAndPort(text);
  // By RFC 6761 the name is loopback; a minimal host has no /etc/hosts that says so.
  return { host: hostname === "localhost" ? "127.0.0.1" : hostname, port, flag, ...tls };
}

/** All of a flag. An address that is given with and without TLS is one that serves both. */
export function listenAddresses(flag: string, list: readonly string[]): ListenAddress[] {
  const byPlace = new Map<string, ListenAddress>();
  for (const address of list.map((url) => listenAddress(flag, url))) {
    const place = placeOf(address);
    const other = byPlace.get(place);
    const both = other !== undefined && other.tls !== address.tls;
    byPlace.set(place, both ? { ...address, tls: "optional" } : address);
  }
  return [...byPlace.values()];
}

/** Keeps `0.0.0.0` to IPv4 on each port for which an IPv6 address is listed too; otherwise that address could not be bound. */
export function limitWildcards(addresses: readonly ListenAddress[]): void {
  const ipv6Ports = addresses.filter(({ host }) => host.includes(":")).map(({ port }) => port);
  for (const address of addresses)
    if (address.host === "0.0.0.0" && ipv6Ports.includes(address.port)) address.ipv4Only = true;
}

/** Where an address is, as people write it. */
export function placeOf(address: {
  readonly host: string;
  readonly port: number;
  readonly path?: string;
}): string {
  if (address.path !== undefined) return address.path;
  return `${address.host.includes(":") ? `[${address.host}]` : address.host}:${address.port}`;
}

/** Throws ConfigError if an address of one list cannot be listened on beside one of another. */
export function assertApart(lists: readonly (readonly ListenAddress[])[]): void {
  for (const [at, list] of lists.entries())
    for (const address of list) {
      const other = lists
        .slice(at + 1)
        .flat()
        .find((each) => overlap(address, each));
      if (other === undefined) continue;
      throw new ConfigError(
        address.flag,
        `${placeOf(address)} is already used by --${other.flag} (${placeOf(other)}); use different ports, ` +
          "usually 2380 for peers and 2379 for clients",
      );
    }
}

function overlap(one: ListenAddress, other: ListenAddress): boolean {
  if (one.path !== undefined || other.path !== undefined) return one.path === other.path;
  // For port 0 the kernel chooses one each time.
  if (one.port !== other.port || one.port === 0) return false;
  return one.host === other.host || covers(one, other) || covers(other, one);
}

/** True if the first address is a wildcard that includes the second. `0.0.0.0` gives way to an IPv6 address. */
function covers({ host }: ListenAddress, other: ListenAddress): boolean {
  return host === "::" || (host === "0.0.0.0" && !other.host.includes(":"));
}

/** Whether what speaks there speaks TLS. */
export function isTls(url: string): boolean {
  return url.startsWith("https://") || url.startsWith("unixs://");
}

/** The file of a unix socket's URL; null for another. As in etcd, `unix://name:1` is the file `name:1` of the working directory. */
export function socketPath(url: string): string | null {
  return /^unixs?:\/\/(.+)$/.exec(url)?.[1] ?? null;
}

function hostAndPort(url: string): { hostname: string; port: number } {
  const [, hostname, port] = /^\w+:\/\/(.*):(\d+)$/.exec(url)!;
  return { hostname: hostname!.replace(/^\[|\]$/g, ""), port: Number(port) };
}

export function isLoopback(host: string): boolean {
  return host === "localhost" || host.startsWith("127.") || host === "::1" || host === "[::1]";
}

export function isRemoteUrl(url: string): boolean {
  const parsed = URL.parse(url);
  return parsed !== null && /^https?:$/.test(parsed.protocol) && !isLoopback(parsed.hostname);
}
