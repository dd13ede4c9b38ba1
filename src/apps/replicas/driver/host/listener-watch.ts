/** Finds out whether anything could connect to a replica. If not, a rollout stops it before its successor starts. */
import { readFile } from "node:fs/promises";
import { type Backoff, backoffMs } from "../../../../base/backoff.ts";
import { Instant } from "../../../../base/ids.ts";
import type { Timer } from "../../../../base/ports.ts";
import { hasServerSocket } from "../core/route-ports.ts";
import type { ReplicaUnit } from "../core/unit.ts";
import { mainPidOf } from "./like-unit.ts";
import type { ReplicaHost } from "./replica-host.ts";
import { containerPidOf } from "./run-files.ts";

/** Most servers listen within seconds. A program that never does costs one look a minute. */
const pauses: Backoff = { first: 500, max: 60_000 };

export class ListenerWatch {
  readonly #unit: ReplicaUnit;
  readonly #host: ReplicaHost;
  readonly #changed: () => void;
  #timer: Timer | undefined;
  #isWatching = false;
  /** Undefined until the first look. Once true, it stays true across restarts. */
  listens: boolean | undefined;

  constructor(unit: ReplicaUnit, host: ReplicaHost, changed: () => void) {
    this.#unit = unit;
    this.#host = host;
    this.#changed = changed;
  }

  update(isRunning: boolean): void {
    const { mode, network, publish, routePorts } = this.#unit.settings;
    if (mode !== "service" || publish.length > 0 || routePorts) return;
    // The host's sockets include those of other programs. There, a second copy could not bind the same port anyway.
    if (network === "host") this.listens = false;
    else if (!isRunning) this.close();
    else if (!this.#isWatching && !this.listens) {
      this.#isWatching = true;
      this.#lookLater(1);
    }
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#isWatching = false;
  }

  #lookLater(attempt: number): void {
    const { clock } = this.#host;
    const timer = clock.at(Instant(clock.now() + backoffMs(pauses, attempt)), async () => {
      const listens = await this.#look().catch(() => this.listens);
      if (this.#timer !== timer) return;
      this.listens = listens;
      if (!listens) this.#lookLater(attempt + 1);
      this.#changed();
    });
    this.#timer = timer;
  }

  /** Rejects if the process has ended. */
  async #look(): Promise<boolean> {
    const unit = this.#unit;
    const pid = unit.settings.container ? containerPidOf(unit) : await mainPidOf(unit, this.#host.commands);
    const read = (file: string): Promise<string> => readFile(`/proc/${pid}/net/${file}`, "latin1");
    const tableOf = async (protocol: string): Promise<string> =>
      // A kernel without IPv6 has no second table.
      (await read(protocol)) + (await read(`${protocol}6`).catch(() => ""));
    return hasServerSocket({ tcp: await tableOf("tcp"), udp: await tableOf("udp") });
  }
}
