/**
 * The replicas that one host's proxy cannot connect to. Only a failed connection starts probes, so an idle proxy sends none.
 *
 *     used --HAProxy fails to connect--> suspect --a probe fails--> avoided --`passesMin` probes pass in a row--> used
 *       ^---------a probe passes------------'
 */
import type { WantedServers } from "./servers.ts";
import { noRequests, type Tallies } from "./state.ts";

const passesMin = 3;
/** Time for the kernel to repeat a lost SYN once. */
export const connectTimeoutMs = 1500;

export class Reachability {
  /** By server name. */
  readonly #suspects = new Map<string, { readonly isAvoided: boolean; readonly passesLeft: number }>();

  /** Returns the servers to probe. */
  suspects(added: Tallies, wanted: WantedServers): string[] {
    for (const [key, { connectErrors }] of added) {
      const server = key.split("/")[1];
      if (server && connectErrors > 0 && !this.#suspects.has(server))
        this.#suspects.set(server, { isAvoided: false, passesLeft: 1 });
    }
    if (this.#suspects.size === 0) return [];
    const replaceable = new Set([...wanted.values()].flatMap(({ names }) => (names.length > 1 ? names : [])));
    for (const server of this.#suspects.keys()) if (!replaceable.has(server)) this.#suspects.delete(server);
    return [...this.#suspects.keys()];
  }

  /** Returns the server's new state, if it has changed. */
  probed(server: string, hasPassed: boolean): "avoided" | "used" | null {
    const before = this.#suspects.get(server);
    if (!before) return null;
    const passesLeft = hasPassed ? before.passesLeft - 1 : passesMin;
    const isAvoided = passesLeft > 0;
    if (isAvoided) this.#suspects.set(server, { isAvoided, passesLeft });
    else this.#suspects.delete(server);
    if (isAvoided === before.isAvoided) return null;
    return isAvoided ? "avoided" : "used";
  }

  usable(wanted: WantedServers): WantedServers {
    if (this.#suspects.size === 0) return wanted;
    return new Map(
      Array.from(wanted, ([backend, servers]) => {
        const avoided = this.#avoidedOf(servers.names);
        return [backend, { ...servers, names: servers.names.filter((name) => !avoided.includes(name)) }];
      }),
    );
  }

  /** An avoided server fails the requests that it would have got. Otherwise a release that accepts no connection would look good. */
  withMissed(added: Tallies, wanted: WantedServers): Tallies {
    if (this.#suspects.size === 0) return added;
    const tallies = new Map(added);
    for (const [backend, { requests }] of added) {
      const names = wanted.get(backend)?.names ?? [];
      const missed = Math.ceil(requests / names.length);
      for (const name of requests > 0 ? this.#avoidedOf(names) : [])
        tallies.set(`${backend}/${name}`, { ...noRequests, requests: missed, failures: missed });
    }
    return tallies;
  }

  /** A backend that can reach none of its servers keeps trying them all. */
  #avoidedOf(names: readonly string[]): readonly string[] {
    const avoided = names.filter((name) => this.#suspects.get(name)?.isAvoided);
    return avoided.length < names.length ? avoided : [];
  }
}
