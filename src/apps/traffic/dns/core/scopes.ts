/** Which services a name means to a client. That depends on the client's project and networks. */

import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import { isWithin } from "../../../../network/core/address.ts";
import { MultiMap } from "../../../../units/core/multi-map.ts";
import { MemberIndex, type Membership } from "../../../spec/model/membership.ts";
import { fullName, localName, projectOf } from "../../../spec/model/names.ts";

export interface ClientScope {
  /** Equal for clients that get the same responses. */
  readonly key: string;
  readonly project: string;
  readonly networks: readonly string[];
  readonly isInternal: boolean;
  readonly dnsServers: readonly string[];
  /** See Membership.confined. */
  readonly isConfined?: boolean;
  /** See Membership.hasOwnNames. */
  readonly hasOwnNames?: boolean;
}

export const openScope: ClientScope = {
  key: "",
  project: defaultProject,
  networks: [],
  isInternal: false,
  dnsServers: [],
};
/** A client on another host may be a replica that this host does not know yet. */
export const remoteScope: ClientScope = { ...openScope, key: "remote" };

const scopesMax = 16_384;

export class Scopes {
  /** This host's. */
  subnet: string | undefined;
  readonly #members = new MemberIndex();
  readonly #byName = new MultiMap<string>();
  readonly #byClient = new Map<string, ClientScope>();

  get memberships(): Membership[] {
    return [...this.#members.services.values()];
  }

  /** `undefined` removes the service. */
  set(service: string, membership: Membership | undefined): void {
    for (const name of namesOf(this.#members.services.get(service))) this.#byName.delete(name, service);
    for (const name of namesOf(membership)) this.#byName.add(name, service);
    for (const address of this.#members.set(service, membership)) this.#byClient.delete(address);
  }

  of(client: string): ClientScope {
    if (this.#members.services.size === 0) return openScope;
    if (this.#byClient.size > scopesMax) this.#byClient.clear();
    if (!this.#byClient.has(client)) this.#byClient.set(client, this.#scopeOf(client));
    return this.#byClient.get(client)!;
  }

  mayReach(service: string, { networks, isInternal }: ClientScope): boolean {
    const theirs = this.#members.services.get(service)?.networks ?? [];
    return theirs.length === 0 ? !isInternal : theirs.some(({ name }) => networks.includes(name));
  }

  /** Without a `project`, in any. */
  hasName(name: string, project?: string): boolean {
    return [...this.#byName.get(name)].some((service) => !project || projectOf(service) === project);
  }

  /** The client's own project comes first, and hides the others even if the client may not reach its service. */
  find(name: string, scope: ClientScope, exists: (service: string) => boolean): string[] {
    const isBare = !name.includes(".");
    const own = fullName(name, scope.project);
    if (isBare && (exists(own) || this.#members.services.has(own)))
      return this.mayReach(own, scope) ? [own] : [];
    const isHidden = (service: string): boolean =>
      isBare && scope.isConfined === true && ![scope.project, defaultProject].includes(projectOf(service));
    const named = [...this.#byName.get(name)].filter((each) => !isHidden(each));
    const visible = named.filter(
      (each) => this.mayReach(each, scope) && namesOf(this.#members.services.get(each), scope).includes(name),
    );
    const isOwn = (service: string): boolean => projectOf(service) === scope.project;
    if (named.some(isOwn)) return visible.filter(isOwn);
    const joined = visible.filter((each) => this.#members.services.get(each)!.networks.length > 0);
    if (joined.length > 0 || !isBare || scope.hasOwnNames) return ofOneProject(joined);
    // Services with old records may rely on a bare name that crosses projects, so it works until either side is deployed again.
    if (exists(name) && this.mayReach(name, scope)) return [name];
    return ofOneProject(visible).filter((each) => !this.#members.services.get(each)!.hasOwnNames);
  }

  #scopeOf(client: string): ClientScope {
    const access = this.#members.accessOf(client);
    if (!access) return this.subnet && !isWithin(client, this.subnet) ? remoteScope : openScope;
    const { service, networks, isInternal } = access;
    const project = projectOf(service.name);
    const hasOwnNames = service.hasOwnNames === true && access.isIsolated;
    return {
      key: `${project} ${networks} ${isInternal}${service.confined ? " confined" : ""}${hasOwnNames ? " own" : ""}`,
      project,
      networks,
      isInternal,
      dnsServers: service.dnsServers,
      ...(service.confined && { isConfined: true }),
      ...(hasOwnNames && { hasOwnNames }),
    };
  }
}

/** A name that several other projects have means none of them. */
function ofOneProject(services: string[]): string[] {
  return new Set(services.map(projectOf)).size === 1 ? services : [];
}

/** With a `scope`, only the names on its networks. Swarm and Compose also give a service the last three. */
function namesOf(membership: Membership | undefined, scope?: ClientScope): string[] {
  if (!membership) return [];
  const [local, project] = [localName(membership.name), projectOf(membership.name)];
  const networks = membership.networks.filter(({ name }) => scope?.networks.includes(name) ?? true);
  return [
    local,
    ...membership.aliases,
    ...networks.flatMap(({ aliases = [] }) => aliases),
    `${project}_${local}`,
    `${project}-${local}-1`,
    `${project}_${local}_1`,
  ].map((name) => name.toLowerCase());
}
