/**
 * The names and networks of a service, and the addresses of all its replicas, healthy or not. The controller writes this record for a
 * service with a project, networks or aliases, and every host's packet filter and DNS server follow it.
 */
import { addressBytes } from "../../../network/core/address.ts";
import { slotTemplate } from "./container.ts";
import { networksMax, type ServiceSpec } from "./spec.ts";

export const membershipPrefix = "members/";

export interface Member {
  readonly unit: string;
  readonly machine: string;
  readonly addresses: readonly string[];
  /** Empty if the replica is not isolated. */
  readonly networks: readonly string[];
  /** It is not isolated yet, but may connect to the replicas on this network, which its next deploy gives it. */
  readonly clientOf?: string;
  /** All its networks are internal. */
  readonly isInternal: boolean;
  /** It may connect to the servers although it is internal. */
  readonly storeAccess?: true;
  readonly blocksLinkLocal?: true;
  /** Its own ports behind the published ones and the routes, such as `80/tcp`. */
  readonly ports: readonly string[];
}

export interface Membership {
  readonly name: string;
  /** Empty if the service is not isolated. */
  readonly networks: readonly {
    readonly name: string;
    readonly aliases?: readonly string[];
    /** The service that has declared it internal. */
    readonly internalBy?: string | undefined;
  }[];
  /** Names on all its networks. One with `slotTemplate` is a name for each slot. */
  readonly aliases: readonly string[];
  /** Replace the host's resolvers for its replicas. */
  readonly dnsServers: readonly string[];
  /** A deployer manages it, so a bare name never means a service of another named project. */
  readonly confined?: true;
  /** Bare names lead from it and to it only within its project and its networks. See ServiceState.hasOwnNames. */
  readonly hasOwnNames?: true;
  readonly replicas: readonly Member[];
}

export function hasMembership({
  project,
  networks,
  aliases,
  container,
}: Pick<ServiceSpec, "project" | "networks" | "aliases" | "container">): boolean {
  return Boolean(project ?? networks ?? aliases ?? container?.dnsServers ?? slotAliasesOf(container)[0]);
}

/** A host name such as `node{{.Task.Slot}}` resolves, as any other host name does. */
export function slotAliasesOf(container: ServiceSpec["container"]): string[] {
  return container?.hostName?.includes(slotTemplate) ? [container.hostName] : [];
}

/** The values end up in nft scripts, so a record that was edited by hand is ignored. */
export function isMembership(value: unknown): value is Membership {
  const { name, networks, aliases, dnsServers, replicas } = (value ?? {}) as Partial<Membership>;
  const all = <Item>(items: readonly Item[] | undefined, fits: (item: Item) => boolean): boolean =>
    Array.isArray(items) && items.every(fits);
  const isText = (text: unknown): boolean => typeof text === "string";
  const isAddress = (text: string): boolean =>
    isText(text) && /^[\da-f.:]+$/i.test(text) && addressBytes(text) !== null;
  const isPort = (text: string): boolean =>
    /^\d{1,5}\/(tcp|udp)$/.test(text) && Number.parseInt(text, 10) < 65_536;
  const isMember = (member: Member): boolean =>
    isText(member?.unit) &&
    all(member.addresses, isAddress) &&
    all(member.networks, isText) &&
    isText(member.clientOf ?? "") &&
    member.networks.length <= networksMax &&
    all(member.ports, isPort);
  return (
    isText(name) &&
    all(aliases, isText) &&
    all(dnsServers, isAddress) &&
    all(replicas, isMember) &&
    all(networks, (network) => isText(network?.name) && all(network.aliases ?? [], isText))
  );
}

/** What holds for one address. */
export interface Access extends Pick<Member, "networks" | "isInternal" | "ports"> {
  readonly service: Membership;
  readonly isIsolated: boolean;
  readonly storeAccess?: true;
  readonly blocksLinkLocal?: true;
}

/** The members by address. The cost of a change depends only on the size of the changed service. */
export class MemberIndex {
  readonly services = new Map<string, Membership>();
  readonly #claims = new Map<string, { readonly service: Membership; readonly member: Member }[]>();

  /** Returns the addresses that the change concerns. */
  set(name: string, service: Membership | undefined): string[] {
    const touched = this.services.get(name)?.replicas.flatMap(({ addresses }) => addresses) ?? [];
    for (const address of touched) {
      const rest =
        this.#claims.get(address)?.filter((claim) => claim.service !== this.services.get(name)) ?? [];
      if (rest.length > 0) this.#claims.set(address, rest);
      else this.#claims.delete(address);
    }
    this.services.delete(name);
    if (!service) return touched;
    this.services.set(name, service);
    for (const member of service.replicas)
      for (const address of member.addresses) {
        this.#claims.set(address, [...(this.#claims.get(address) ?? []), { service, member }]);
        touched.push(address);
      }
    return touched;
  }

  /** The replicas of a pod share an address, and so may a new replica and one whose record is outdated. Only their common networks count. */
  accessOf(address: string): Access | undefined {
    const claims = this.#claims.get(address);
    if (!claims) return undefined;
    const members = claims.map(({ member }) => member);
    const networksOf = ({ networks, clientOf }: Member): readonly string[] =>
      clientOf ? [clientOf] : networks;
    const networks = networksOf(members[0]!).filter((name) =>
      members.every((each) => networksOf(each).includes(name)),
    );
    return {
      service: claims.at(-1)!.service,
      networks,
      isIsolated: members.some((each) => each.networks.length > 0),
      isInternal: members.some(({ isInternal }) => isInternal),
      ...(members.some(({ storeAccess }) => storeAccess) && { storeAccess: true }),
      ...(members.some(({ blocksLinkLocal }) => blocksLinkLocal) && { blocksLinkLocal: true }),
      ports: networks.length > 0 ? members.flatMap(({ ports }) => ports) : [],
    };
  }
}
