/** Endpoint records for the balancer's tests and benchmark. */
import type { Endpoints } from "../../../../../src/apps/spec/model/endpoints.ts";
import type { PublishedPort } from "../../../../../src/apps/spec/model/spec.ts";

export function service(
  name: string,
  address: string,
  replicas: readonly string[],
  ports: readonly PublishedPort[] = [],
): Endpoints {
  return {
    name,
    address,
    port: 0,
    published: ports.map(({ port: _, ...published }) => ({ ...published, obeysFirewall: true })),
    replicas: replicas.map((each, index) => ({
      unit: `${name}@${index + 1}.service`,
      machine: "m",
      addresses: [each],
      ports,
    })),
  };
}
