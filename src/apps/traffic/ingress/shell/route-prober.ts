/** Requests the routes that deploys watch. Each replica gets one request in each step, and another every second for as long as it fails. */
import { Instant } from "../../../../base/ids.ts";
import type { Clock, Timer } from "../../../../base/ports.ts";
import type { ProbeResult } from "../../../../units/core/report.ts";
import { routeId } from "../../../spec/model/route.ts";
import type { ActiveWatch } from "../../../spec/model/route-watch.ts";
import { type Probe, type ProbeRequest, probeRequest, probesOf } from "../core/probes.ts";
import type { ProxyRoute } from "../core/state.ts";

export interface RouteProberModules {
  /** Resolves with the status, or with null if the proxy does not respond. */
  readonly send: (request: ProbeRequest) => Promise<number | null>;
  readonly onChange: () => void;
  readonly clock: Clock;
}

interface Entry {
  readonly probe: Probe;
  subject: Omit<ProbeResult, "status">;
  status?: number;
  retry?: Timer;
  isEnded?: true;
}

const retryMs = 1000;

export class RouteProber {
  readonly #modules: RouteProberModules;
  #entries = new Map<string, Entry>();

  constructor(modules: RouteProberModules) {
    this.#modules = modules;
  }

  get results(): ProbeResult[] {
    return [...this.#entries.values()].flatMap(({ subject, status }) =>
      status === undefined ? [] : { ...subject, status },
    );
  }

  /** Starts the probes that are missing, and ends those that are no longer wanted. */
  update(watches: readonly ActiveWatch[], served: readonly ProxyRoute[]): void {
    const earlier = this.#entries;
    this.#entries = new Map();
    for (const { rollout, step, routes } of watches) {
      const ids = routes.map(({ id }) => id);
      for (const probe of probesOf(ids, served)) {
        const subject = { rollout, step, route: routeId(probe.route), unit: probe.target?.unit ?? "" };
        // During the rollout, only new replicas need a request.
        const key = JSON.stringify([rollout, step === "after", probe]);
        const entry = earlier.get(key) ?? this.#start({ probe, subject });
        entry.subject = subject;
        this.#entries.set(key, entry);
      }
    }
    for (const [key, entry] of earlier) {
      if (this.#entries.has(key)) continue;
      entry.isEnded = true;
      entry.retry?.cancel();
    }
  }

  #start(entry: Entry): Entry {
    void this.#request(entry);
    return entry;
  }

  async #request(entry: Entry): Promise<void> {
    const { send, onChange, clock } = this.#modules;
    const { route, target } = entry.probe;
    if (!target) {
      entry.status = 503;
      return;
    }
    const status = await send(probeRequest(route, target));
    if (entry.isEnded) return;
    if (status === null || status >= 500)
      entry.retry = clock.at(Instant(clock.now() + retryMs), () => void this.#request(entry));
    if (status === null) return;
    entry.status = status;
    onChange();
  }
}
