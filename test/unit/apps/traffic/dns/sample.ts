import type { Endpoints } from "../../../../../src/apps/spec/model/endpoints.ts";
import { ClusterZone } from "../../../../../src/apps/traffic/dns/core/cluster-zone.ts";
import { SkydnsZone } from "../../../../../src/apps/traffic/dns/core/skydns.ts";

/** `replicas` maps a replica's number to its addresses. */
export function service(name: string, address: string, replicas: Record<number, string[]> = {}): Endpoints {
  const endpoints = Object.entries(replicas).map(([number, addresses]) => {
    return { unit: `${name}@${number}.service`, machine: "m", addresses, ports: [] };
  });
  return { name, address, port: 8080, published: [], replicas: endpoints };
}

export const web = service("web", "241.0.0.1", { 4: ["10.1.1.2", "fd00::2"], 5: ["10.1.2.2"] });

/** `keys` are relative to /skydns/. */
export function zonesOf(services: readonly Endpoints[], keys: Record<string, object> = {}) {
  const zones = {
    cluster: new ClusterZone(),
    skydns: new SkydnsZone(),
    networks: ["10.1.0.0/16", "fd00::/48"],
  };
  for (const each of services) zones.cluster.setService(each.name, each);
  zones.cluster.setMachines([
    { name: "Host1", address: "192.0.2.1" },
    { name: "twin", address: "192.0.2.3" },
    { name: "TWIN", address: "192.0.2.4" },
    // The Kelvin sign, which toLowerCase turns into k.
    { name: "\u212a", address: "192.0.2.5" },
  ]);
  for (const [key, value] of Object.entries(keys))
    zones.skydns.set({ key: `/skydns/${key}`, value: JSON.stringify(value), isLeased: false });
  zones.cluster.isLoaded = zones.skydns.isLoaded = true;
  return zones;
}
