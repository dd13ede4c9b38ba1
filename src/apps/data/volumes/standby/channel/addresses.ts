/** The hosts' addresses on a cluster that was started with flags. Only the leader lists them, so the last list is kept in a file. */
import { messageOf } from "../../../../../base/errors.ts";
import { jsonOrNull } from "../../../../../base/json.ts";
import type { Clock, Logger } from "../../../../../base/ports.ts";
import type { AgentHost } from "../../../../../host/agent-client.ts";
import { readOrEmpty } from "../../../../../host/read-file.ts";
import { replaceFile } from "../../../../../host/replace-file.ts";

type Address = Omit<AgentHost, "tls">;

export interface AddressesModules {
  readonly list: () => Promise<readonly Address[]>;
  readonly clock: Clock;
  readonly logger: Logger;
}

const refreshMs = 10_000;
/** A new leader lists only the machines that have reported to it, so earlier entries stay, up to this number. */
const addressesMax = 4096;

export class Addresses {
  readonly #path: string;
  readonly #modules: AddressesModules;
  #known: readonly Address[];
  #refreshing: Promise<void> | null = null;
  #refreshedAt = Number.NEGATIVE_INFINITY;

  constructor(path: string, modules: AddressesModules) {
    this.#path = path;
    this.#modules = modules;
    const saved: unknown = jsonOrNull(readOrEmpty(path));
    this.#known = Array.isArray(saved) ? saved : [];
  }

  /** It waits for the leader only if the machine is unknown. */
  async find(machine: string): Promise<Address | undefined> {
    const known = (): Address | undefined => this.#known.find(({ machineId }) => machineId === machine);
    if (!known()) await this.#refresh();
    else if (this.#modules.clock.now() > this.#refreshedAt + refreshMs) void this.#refresh();
    return known();
  }

  #refresh(): Promise<void> {
    const { clock, logger } = this.#modules;
    this.#refreshing ??= this.#update()
      .catch((error: unknown) =>
        logger.debug({ problem: messageOf(error) }, "failed to update the hosts' addresses"),
      )
      .finally(() => {
        this.#refreshing = null;
        this.#refreshedAt = clock.now();
      });
    return this.#refreshing;
  }

  async #update(): Promise<void> {
    const listed = (await this.#modules.list()).flatMap(({ name, machineId, url }) =>
      url ? { name, machineId, url } : [],
    );
    const ids = new Set(listed.map(({ machineId }) => machineId));
    const before = JSON.stringify(this.#known);
    this.#known = [...listed, ...this.#known.filter(({ machineId }) => !ids.has(machineId))].slice(
      0,
      addressesMax,
    );
    const text = JSON.stringify(this.#known);
    if (text !== before) await replaceFile(this.#path, text, { mode: 0o600, directoryMode: 0o700 });
  }
}
