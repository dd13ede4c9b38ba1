/**
 * Decides whether a host name leads to the cluster, and explains why not. The rules are those of Let's Encrypt:
 * https://letsencrypt.org/docs/challenge-types/ and https://letsencrypt.org/docs/ipv6-support/.
 */
import ipaddr from "ipaddr.js";

export type Probe = { readonly address: string } & (
  | { readonly result: "ok" | "refused" | "timeout" | "no-route" | "reset" | "link-local" }
  /** An HTTP server responded, but not with the key authorization. */
  | { readonly result: "foreign"; readonly status: number }
);

export interface NameProblem {
  readonly message: string;
  /** Some addresses work and the others are down, so the CA may still succeed. */
  readonly isPartial: boolean;
}

const hairpin =
  "if only this cluster cannot reach the address (NAT without hairpinning), run agent ingress set --skip-name-check";
const addressesShown = 3;

/** Null unless it is a redirect that the CA follows. */
export function redirectTarget(from: URL, status: number, location: string | undefined): URL | null {
  const url = location && [301, 302, 303, 307, 308].includes(status) ? URL.parse(location, from.href) : null;
  const isFollowed =
    url &&
    /^https?:$/.test(url.protocol) &&
    ["", "80", "443"].includes(url.port) &&
    !/^(\[|[\d.]+$)/.test(url.hostname);
  return isFollowed ? url : null;
}

/** No CA can reach such an address, and a cloud's metadata service has one. */
export function isLinkLocal(address: string): boolean {
  return rangeOf(address) === "linkLocal";
}

/** A server on the internet must not make the leader request a URL of its choice from the private network. */
export function mayFollowTo(
  address: string,
  { first, isChallenge }: { first: string | null; isChallenge: boolean },
): boolean {
  const isPublic = (each: string | null): boolean => each === null || rangeOf(each) === "unicast";
  return !isLinkLocal(address) && (isPublic(address) || isChallenge || !isPublic(first));
}

function rangeOf(address: string): string {
  return ipaddr.process(address.split("%")[0]!).range();
}

export function lookupProblem(host: string, isAbsent: boolean): NameProblem {
  const message = isAbsent
    ? `${host} has no DNS record; add an A or AAAA record with the address of a host that runs the ingress`
    : `the DNS lookup of ${host} failed on the leader; check the name servers of the domain and the leader's /etc/resolv.conf`;
  return { message, isPartial: false };
}

export function probeProblem(host: string, probes: readonly Probe[]): NameProblem | null {
  const isV6 = ({ address }: Probe): boolean => address.includes(":");
  const [v6, v4] = [probes.filter(isV6), probes.filter((probe) => !isV6(probe))];
  const allWork = (some: readonly Probe[]): boolean =>
    some.length > 0 && some.every(({ result }) => result === "ok");
  // The CA prefers IPv6, and falls back to IPv4 if it cannot connect. A leader without IPv6 cannot test such an address.
  if (allWork(v6)) return null;
  const harmless = allWork(v4) ? ["no-route", "refused", "timeout"] : ["no-route"];
  const failed = probes.filter(
    (probe) => probe.result !== "ok" && !(isV6(probe) && harmless.includes(probe.result)),
  );
  if (failed.length === 0) return null;
  failed.sort((a, b) => (a.address < b.address ? -1 : 1));
  const someWork = probes.some(({ result }) => result === "ok");
  const isForeign = failed.some(({ result }) => result === "foreign" || result === "link-local");
  const advice = !someWork
    ? isForeign
      ? "point its DNS records at the hosts that run the ingress, and stop any other web server on their port 80"
      : "check its DNS records, open port 80 in the firewall, and see agent route list for the state of the ingress"
    : failed.every(isV6)
      ? "the CA prefers IPv6, so correct or remove the AAAA record"
      : "its other addresses work, so repair that host or remove its DNS record";
  const findings = failed.slice(0, addressesShown).map(findingOf).join(", and to ");
  return {
    message: `${host} resolves to ${findings}; ${advice}; ${hairpin}`,
    isPartial: someWork && !isForeign,
  };
}

function findingOf(probe: Probe): string {
  if (probe.result === "foreign")
    return `${probe.address}, where a server other than this cluster's ingress responds on port 80 (status ${probe.status})`;
  const findings = {
    ok: "",
    refused: "where port 80 is closed",
    timeout: "which does not respond on port 80",
    "no-route": "which the leader cannot reach",
    reset: "where port 80 does not respond with HTTP",
    "link-local": "which is a link-local address",
  };
  return `${probe.address}, ${findings[probe.result]}`;
}
