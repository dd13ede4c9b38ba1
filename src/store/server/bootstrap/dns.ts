/**
 * Bootstrap by DNS (etcd.md 17.3): SRV records name the members' peer URLs. A member knows itself by an advertised peer URL that leads
 * to the address and port of a record.
 */
import { lookup, Resolver } from "node:dns/promises";
import { errnoOf } from "../../../base/errors.ts";
import type { InitialMember } from "../initial-cluster.ts";
import { BootstrapError } from "./errors.ts";

export interface NameService {
  /** The targets of SRV records; empty if there are none. Rejects if nobody knows. */
  srv(name: string): Promise<readonly { readonly name: string; readonly port: number }[]>;
  /** All addresses of a host; empty if it has none. */
  addresses(host: string): Promise<readonly string[]>;
}

/** SRV records by this resolver; addresses as the rest of the host sees them, with /etc/hosts. */
export function namesOf(resolver: Resolver = new Resolver()): NameService {
  return {
    async srv(name) {
      try {
        return await resolver.resolveSrv(name);
      } catch (error) {
        if (["ENOTFOUND", "ENODATA"].includes(errnoOf(error) ?? "")) return [];
        throw error;
      }
    },
    addresses: (host) =>
      lookup(host, { all: true }).then(
        (found) => found.map(({ address }) => address),
        () => [],
      ),
  };
}

export interface DnsQuestion {
  readonly domain: string;
  readonly suffix: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** Every member with one URL; this one by its name, the others by theirs in DNS. Throws BootstrapError. */
export async function findByDns(question: DnsQuestion, names: NameService): Promise<InitialMember[]> {
  const { domain, suffix, name, peerUrls } = question;
  const services = [`_etcd-server-ssl${suffix}._tcp.${domain}`, `_etcd-server${suffix}._tcp.${domain}`];
  const [secure, plain] = await Promise.all(services.map((service) => ask(service, names)));
  const found = [
    ...secure!.map((place) => ({ ...place, scheme: "https" })),
    ...plain!.map((place) => ({ ...place, scheme: "http" })),
  ];
  if (found.length === 0) throw mismatch(`no SRV records found for ${services.join(" or ")}`);
  const own = new Set((await Promise.all(peerUrls.map((url) => placesOf(url, names)))).flat());
  const members = await Promise.all(
    found.map(async ({ scheme, name: target, port }): Promise<InitialMember> => {
      const url = `${scheme}://${target.replace(/\.$/, "")}:${port}`;
      const isOwn = (await placesOf(url, names)).some((place) => own.has(place));
      return { name: isOwn ? name : url, peerUrls: [url] };
    }),
  );
  const selves = members.filter((member) => member.name === name).length;
  if (selves === 1) return members;
  const list = members.map((member) => member.peerUrls[0]).join(", ");
  throw mismatch(
    `${selves === 0 ? "none" : "more than one"} of the members in DNS (${list}) matches this member; --initial-advertise-peer-urls is ` +
      `${peerUrls.join(",")}`,
  );
}

async function ask(service: string, names: NameService): ReturnType<NameService["srv"]> {
  try {
    return await names.srv(service);
  } catch (error) {
    throw mismatch(`DNS lookup failed for ${service} (${errnoOf(error) ?? error})`);
  }
}

/** `http 10.0.0.1 2380` for each address of the URL's host. */
export async function placesOf(url: string, names: NameService): Promise<string[]> {
  const [, scheme, host, port] = /^(\w+):\/\/(.*):(\d+)$/.exec(url) ?? [];
  if (host === undefined) return [];
  const addresses = await names.addresses(host.replace(/^\[|\]$/g, ""));
  return addresses.map((address) => `${scheme} ${address} ${port}`);
}

function mismatch(problem: string): BootstrapError {
  return new BootstrapError(`--discovery-srv: ${problem}`, { code: "bootstrap.mismatch" });
}
