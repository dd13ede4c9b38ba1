/** The names under argosy.internal, and their reverse names. */
import { foldHostName } from "../../../../base/host-name.ts";
import { familyOf } from "../../../../network/core/address.ts";
import { MultiMap } from "../../../../units/core/multi-map.ts";
import { slotTemplate } from "../../../spec/model/container.ts";
import { type Endpoints, type SlotEndpoint, serviceDomain } from "../../../spec/model/endpoints.ts";
import { fullName, localName, projectOf } from "../../../spec/model/names.ts";
import {
  addressRecord,
  canonicalAddress,
  type DnsRecord,
  isDomainName,
  type Lookup,
  relativeName,
  shortTtl,
  stableTtl,
} from "./records.ts";
import { type ClientScope, openScope, remoteScope, Scopes } from "./scopes.ts";

export interface MachineAddress {
  readonly name: string;
  readonly address: string;
}

export const machinesDomain = `machines.${serviceDomain}`;

export class ClusterZone {
  /** False until the services have been read from the store or from the saved state. */
  isLoaded = false;
  /** False if this host does not translate virtual IPs. Service names then resolve to replicas. */
  usesVirtualIps = true;
  readonly scopes = new Scopes();
  readonly #services = new Map<string, Endpoints>();
  /** By address. Two services may briefly claim one address, when a replica's address is reused. */
  readonly #reverse = new MultiMap<string>();
  #machines: readonly MachineAddress[] | null = null;

  get services(): Endpoints[] {
    return [...this.#services.values()];
  }

  get machines(): readonly MachineAddress[] | null {
    return this.#machines;
  }

  setMachines(machines: readonly MachineAddress[]): void {
    const byName = Map.groupBy(machines, ({ name }) => foldHostName(name));
    this.#machines = [...byName].flatMap(([name, named]) => {
      // Hosts whose names differ only in case would each receive the other's traffic.
      const isAmbiguous = named.some((machine) => machine.name !== named[0]!.name);
      if (isAmbiguous || !isDomainName(`${name}.${machinesDomain}`)) return [];
      return named
        .flatMap((machine) => canonicalAddress(machine.address) ?? [])
        .map((address) => ({ name, address }));
    });
  }

  /** `undefined` removes the service. */
  setService(name: string, service: Endpoints | undefined): void {
    const key = name.toLowerCase();
    for (const [address, owner] of reverseEntries(this.#services.get(key)))
      this.#reverse.delete(address, owner);
    this.#services.delete(key);
    if (!service || !isDomainName(`${key}.${serviceDomain}`)) return;
    this.#services.set(key, service);
    for (const [address, owner] of reverseEntries(service)) this.#reverse.add(address, owner);
  }

  /** `name` must be in the zone. */
  lookup(name: string, scope: ClientScope = openScope): Lookup {
    const relative = relativeName(name, serviceDomain)!;
    if (relative === "") return { records: [] };
    if (!this.isLoaded) return "unknown";
    const services = this.#find(relative, scope);
    const readings = [...this.#suffixReadings(relative, scope), ...templateReadings(relative)];
    for (const [base, slot] of readings) {
      const [service] = this.#find(base, scope);
      const found =
        service && !this.#hidesSlot(relative, services, service, scope) && slotLookup(name, service, slot);
      if (found) return found;
    }
    if (services.length > 0) return this.#serviceLookup(name, services);
    const [, number, parent = ""] = /^(?:([^.]+)\.)?(?:replicas|tasks)\.(.+)$/.exec(relative) ?? [];
    const [owner] = this.#find(parent, scope);
    if (owner) return replicasLookup(name, owner, number);
    const host = relativeName(name, machinesDomain);
    if (host !== null) return this.#machineLookup(name, host);
    // The client's own server decides. NXDOMAIN would send it on to the next search domain, and so to another project's service.
    const names = [relative, ...readings.map(([base]) => base)];
    return scope === remoteScope &&
      relative.includes(".") &&
      names.some((each) => this.scopes.hasName(localName(each)))
      ? "unknown"
      : "missing";
  }

  /** For a name with dots outside the zone: an alias, or Swarm's `tasks.SERVICE`. */
  aliasLookup(name: string, scope: ClientScope): Lookup {
    const isTasks = /^tasks\.[^.]+$/.test(name) && scope !== openScope && scope !== remoteScope;
    const services = this.#named(isTasks ? name.slice("tasks.".length) : name, scope);
    if (!services[0]) {
      const slots = templateReadings(name).map(([base, slot]) =>
        slotLookup(name, this.#named(base, scope)[0], slot),
      );
      return slots.find(Boolean) ?? "missing";
    }
    return isTasks ? replicasLookup(name, services[0], undefined) : this.#serviceLookup(name, services);
  }

  nameOfAddress(address: string, scope: ClientScope = openScope): string | undefined {
    const serviceOf = (name: string): string =>
      relativeName(name, serviceDomain)!.replace(/^[^.]+\.replicas\./, "");
    return [...this.#reverse.get(address)].find((name) => this.scopes.mayReach(serviceOf(name), scope));
  }

  #find(relative: string, scope: ClientScope): Endpoints[] {
    const service = this.#services.get(relative.replace(/\.default$/, ""));
    if (service && relative.includes(".")) return this.scopes.mayReach(service.name, scope) ? [service] : [];
    // A replica's first search domain ends in its project.
    const suffix = `.${scope.project}`;
    return this.#named(relative.endsWith(suffix) ? relative.slice(0, -suffix.length) : relative, scope);
  }

  /** `db-2` and `db-2.shop`. An alias with dots has no such names, because `example-2.com` is another domain. */
  #suffixReadings(relative: string, scope: ClientScope): SlotReading[] {
    const [, name, slot, project] = /^([^.]+)-([1-9]\d*)(?:\.([^.]+))?$/.exec(relative) ?? [];
    if (!name || (project && project !== scope.project && !this.#services.has(fullName(name, project))))
      return [];
    return [[project ? `${name}.${project}` : name, Number(slot)]];
  }

  /** A real name wins over a slot's, even if the client may not reach it. As for all names, the client's own project comes first. */
  #hidesSlot(relative: string, named: readonly Endpoints[], service: Endpoints, scope: ClientScope): boolean {
    const project = projectOf(service.name);
    const name = relative.endsWith(`.${project}`) ? relative.slice(0, -project.length - 1) : relative;
    return (
      this.scopes.hasName(name, project) ||
      named.some((each) => project !== scope.project || projectOf(each.name) === project)
    );
  }

  #named(name: string, scope: ClientScope): Endpoints[] {
    return this.scopes
      .find(name, scope, (each) => this.#services.has(each))
      .flatMap((each) => this.#services.get(each) ?? []);
  }

  #serviceLookup(name: string, services: readonly Endpoints[]): Lookup {
    const records =
      this.usesVirtualIps && !services[0]!.resolvesToReplicas
        ? addressRecords(
            name,
            services.map(({ address }) => address),
            stableTtl,
          )
        : services.flatMap(({ replicas, starting = [] }) => [
            ...replicaAddresses(name, replicas),
            ...addressRecords(name, starting, shortTtl),
          ]);
    return { records };
  }

  machineOfAddress(address: string): string | undefined {
    const machine = this.#machines?.find((each) => each.address === address);
    return machine && `${machine.name}.${machinesDomain}`;
  }

  #machineLookup(name: string, host: string): Lookup {
    if (host === "") return { records: [] };
    if (!this.#machines) return "unknown";
    const addresses = this.#machines.filter((each) => each.name === host).map(({ address }) => address);
    const exists = addresses.length > 0 || this.#machines.some((each) => each.name.endsWith(`.${host}`));
    return exists ? { records: addressRecords(name, addresses, stableTtl) } : "missing";
  }
}

/** One way to read a name as that of a slot. */
type SlotReading = readonly [service: string, slot: number];

/** `node2` may be the alias `node{{.Task.Slot}}`. */
function templateReadings(name: string): SlotReading[] {
  return [...name.matchAll(/[1-9]\d*/g)].map(({ 0: digits, index }) => [
    name.slice(0, index) + slotTemplate.toLowerCase() + name.slice(index + digits.length),
    Number(digits),
  ]);
}

function slotLookup(name: string, service: Endpoints | undefined, slot: number): Lookup | undefined {
  if (!service?.slots || slot > service.slots.length) return undefined;
  return { records: addressRecords(name, service.slots[slot - 1]?.addresses ?? [], shortTtl) };
}

/** The members of a database use these names to find each other, so they include the standbys. */
function namedReplicas({ primaryOnly, replicas, slots = [] }: Endpoints): readonly SlotEndpoint[] {
  return primaryOnly ? slots.filter((slot) => slot !== null) : replicas;
}

function replicasLookup(name: string, service: Endpoints, number: string | undefined): Lookup {
  const replicas = namedReplicas(service).filter((each) => number === undefined || numberOf(each) === number);
  if (number !== undefined && replicas.length === 0) return "missing";
  const locations = replicas.map((replica): DnsRecord => {
    const data = { priority: 0, weight: 1, port: service.port, target: replicaName(service, replica) };
    return { name, type: "SRV", ttl: shortTtl, data };
  });
  return {
    records: [
      ...replicaAddresses(name, replicas),
      ...addressRecords(name, service.starting ?? [], shortTtl),
      ...locations,
    ],
    additionals: replicas.flatMap((replica) => replicaAddresses(replicaName(service, replica), [replica])),
  };
}

/** The 4 of web@4.service. */
function numberOf({ unit }: SlotEndpoint): string {
  return /@([\w-]{1,63})\./.exec(unit)?.[1]?.toLowerCase() ?? "0";
}

function replicaName(service: Endpoints, replica: SlotEndpoint): string {
  return `${numberOf(replica)}.replicas.${service.name.toLowerCase()}.${serviceDomain}`;
}

function replicaAddresses(name: string, replicas: readonly SlotEndpoint[]): DnsRecord[] {
  const addresses = replicas.flatMap((replica) => replica.addresses);
  return addressRecords(name, addresses, shortTtl);
}

function addressRecords(name: string, addresses: readonly string[], ttl: number): DnsRecord[] {
  const valid = [...new Set(addresses)].filter((address) => canonicalAddress(address) !== null);
  return valid.map((address) => addressRecord(name, address, ttl));
}

function reverseEntries(service: Endpoints | undefined): [address: string, name: string][] {
  if (!service) return [];
  const key = (address: string): string =>
    (familyOf(address) === "ipv6" && canonicalAddress(address)) || address;
  return [
    [service.address, `${service.name.toLowerCase()}.${serviceDomain}`],
    ...namedReplicas(service).flatMap((replica) =>
      replica.addresses.map((address): [string, string] => [key(address), replicaName(service, replica)]),
    ),
  ];
}
