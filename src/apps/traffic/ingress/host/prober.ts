/** Connects to suspect replicas as the proxy would. */

import type { Logger } from "../../../../base/ports.ts";
import { tcpConnect } from "../../../../host/tcp-connect.ts";
import { connectTimeoutMs, type Reachability } from "../core/reachability.ts";

interface ProberModules {
  readonly logger: Logger;
  readonly onChange: () => void;
}

export class Prober {
  readonly #reachability: Reachability;
  readonly #modules: ProberModules;
  readonly #running = new Set<string>();

  constructor(reachability: Reachability, modules: ProberModules) {
    this.#reachability = reachability;
    this.#modules = modules;
  }

  probe(servers: readonly string[], source: string | null): void {
    for (const server of servers) if (!this.#running.has(server)) void this.#probe(server, source);
  }

  async #probe(server: string, source: string | null): Promise<void> {
    const { logger, onChange } = this.#modules;
    this.#running.add(server);
    const [address, port] = server.split(":");
    const outcome = await tcpConnect(address!, Number(port), connectTimeoutMs, source);
    const change = this.#reachability.probed(server, outcome === "open");
    this.#running.delete(server);
    if (change === "avoided") logger.warn({ replica: server }, "proxy cannot reach a replica");
    if (change === "used") logger.info({ replica: server }, "proxy reaches a replica again");
    if (change) onChange();
  }
}
