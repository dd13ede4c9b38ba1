/** Where a project's published ports can be reached, for the command and the dashboard. */
import type { ServiceSummary } from "../../../rollout/controller/core/views/views.ts";

export interface PortAddress {
  /** A URL if the program probably speaks HTTP, and otherwise such as `10.0.0.1:5432`. */
  readonly text: string;
  readonly isUrl: boolean;
  readonly service: string;
}

interface Host {
  readonly address: string;
  readonly state: string;
  readonly isWitness?: boolean | undefined;
}

/** A file does not say which protocol a port speaks. */
const usualHttpPorts: readonly number[] = [80, 3000, 4000, 5000, 8000, 8080, 8081, 8888, 9000];

/** Every host publishes a port, so the address is that of the first one that is up. */
export function portAddresses(services: readonly ServiceSummary[], hosts: readonly Host[]): PortAddress[] {
  const candidates = hosts.filter(({ isWitness }) => !isWitness);
  const anyHost = (candidates.find(({ state }) => state === "up") ?? candidates[0])?.address;
  return services.flatMap(({ name: service, published = [] }) =>
    published.map(({ hostPort, port, protocol, address, localOnly }): PortAddress => {
      if (localOnly || anyHost === undefined) {
        const where = localOnly ? "the hosts of its replicas" : "every host";
        return { text: `port ${hostPort}/${protocol} on ${where}`, isUrl: false, service };
      }
      const host = address ?? anyHost;
      const text = host.includes(":") ? `[${host}]:${hostPort}` : `${host}:${hostPort}`;
      if (protocol === "udp") return { text: `${text}/udp`, isUrl: false, service };
      const isUrl = usualHttpPorts.includes(port) || usualHttpPorts.includes(hostPort);
      return { text: isUrl ? `http://${text}` : text, isUrl, service };
    }),
  );
}
