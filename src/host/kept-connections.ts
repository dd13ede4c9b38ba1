/** Idle connections to other agents, for frequent requests that may be sent twice. A TLS handshake costs more than most requests. */
import { Agent } from "node:http";
import { securePool } from "./http-request.ts";

const idleMs = 60_000;

/** It does not limit the connections, so a slow request delays no other. */
export class KeptConnections {
  readonly #plain = new Agent({ keepAlive: true, timeout: idleMs });
  readonly #secure = securePool({ timeout: idleMs });

  poolFor(origin: string): Agent {
    return origin.startsWith("https:") ? this.#secure : this.#plain;
  }

  close(): void {
    this.#plain.destroy();
    this.#secure.destroy();
  }
}
