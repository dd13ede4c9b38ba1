/** The `# ssh:` line of a credentials file: which logins lead to which server. It can hold no ssh options. */
import { usageError } from "../errors.ts";

export interface SshRoute {
  /** `USER`: logs in to a server at its own address. */
  readonly user: string | undefined;
  /** `ADDRESS=DESTINATION`: the login of the host with this address in the cluster. */
  readonly hosts: ReadonlyMap<string, string>;
  /** `USER@HOST` or `ssh://HOST`: a host that reaches all servers. */
  readonly gateways: readonly string[];
}

// ssh passes the user and the host to the shell of a ProxyCommand.
const userPattern = /^\w[\w.+-]{0,63}$/;
const hostPattern = /^(\w[\w.-]{0,253}|\[[\da-f:]+\])$/i;
const destinationPattern = /^(ssh:\/\/)?(\w[\w.+-]*@){0,2}(\w[\w.:+-]*|\[[\da-f:]+\](:\d+)?)$/i;

export const isDestination = (text: string): boolean => destinationPattern.test(text);

/** Null for a direct connection. Throws `cli.usage`. */
export function parseRoute(text: string | undefined, source: string): SshRoute | null {
  if (!text || text === "none") return null;
  let user: string | undefined;
  const hosts = new Map<string, string>();
  const gateways: string[] = [];
  for (const entry of text.split(",").map((each) => each.trim())) {
    const [, address = "", destination = ""] = /^([^=]*)=(.*)$/.exec(entry) ?? [];
    if (/^[\d.]+$/.test(address) && isDestination(destination)) hosts.set(address, destination);
    else if (userPattern.test(entry)) user = entry;
    else if (isDestination(entry)) gateways.push(entry);
    else
      throw usageError(
        `${source}: ${JSON.stringify(entry)} is not USER, USER@HOST or ADDRESS=USER@HOST; put ssh options in ~/.ssh/config`,
      );
  }
  return { user, hosts, gateways };
}

export function routeText({ user, hosts, gateways }: SshRoute): string {
  return [user ?? [], [...hosts].map((pair) => pair.join("=")), gateways].flat().join();
}

/** The destination that logs in to the host itself. Throws `cli.usage`. */
export function loginOf(route: SshRoute | null, address: string): string {
  if (!hostPattern.test(address)) throw usageError(`${JSON.stringify(address)} is not a host address`);
  return route?.hosts.get(address) ?? (route?.user ? `${route.user}@${address}` : address);
}

/** In the order to try them. A server without a recorded login may have a private address, so other servers come first. */
export function destinationsOf(route: SshRoute, address: string, servers: readonly string[]): string[] {
  const own = loginOf(route, address);
  if (route.hosts.has(address)) return [own];
  const others = servers.flatMap((server) => route.hosts.get(server) ?? []);
  return [...route.gateways, ...others, ...(route.user || route.gateways.length === 0 ? [own] : [])];
}

/** Applies `--ssh`. A user alone keeps the known hosts, whose addresses in the cluster may be private. Throws `cli.usage`. */
export function chosenRoute(
  flag: string | undefined,
  known: SshRoute | null,
  source = "--ssh",
): SshRoute | null {
  if (!flag) return known;
  const route = parseRoute(flag, source);
  return known && route?.user === flag ? asUser(known, flag) : route;
}

function asUser({ hosts, gateways }: SshRoute, user: string): SshRoute {
  const changed = (destination: string): string =>
    destination.replace(/^(ssh:\/\/|)(.*@)?/, (_, scheme) => `${scheme}${user}@`);
  return {
    user,
    hosts: new Map([...hosts].map(([address, destination]) => [address, changed(destination)])),
    gateways: gateways.map(changed),
  };
}
