/** Stores the leader's view of outages, and adds each one that ends to the timeline in the same transaction. */
import { isDeepStrictEqual } from "node:util";
import { unlessAgentError } from "../../../../base/errors.ts";
import { formats } from "../../../../base/format.ts";
import type { Clock } from "../../../../base/ports.ts";
import { isReporting } from "../../../../units/core/host-state.ts";
import type { TimelineEntry } from "../../../rollout/timeline/core/entries.ts";
import type { TimelineStore } from "../../../rollout/timeline/shell/store.ts";
import type { Facts } from "../core/facts.ts";
import { outageFacts } from "../core/outage-facts.ts";
import { advance, needsSaving, noOutages, type OutageStep } from "../core/route-outages.ts";
import { type AlertState, withOutages } from "../core/state.ts";
import type { ClusterProblem, OutageView } from "../core/views.ts";
import type { AlertStore } from "./store.ts";

export interface OutageRecorderModules {
  readonly machineId: string;
  /** True if the machine's kernel does not respond. A proxy outlasts its agent, so silence alone is no outage. */
  readonly isUnreachable: (machine: string) => Promise<boolean>;
  readonly timeline: Pick<TimelineStore, "read" | "writesOf">;
  readonly clock: Clock;
}

export interface OutageSources extends Pick<Facts, "cluster" | "hosts"> {
  readonly problems: readonly ClusterProblem[];
}

/** All hosts have reported to a new leader by then. */
const firstRecordMs = 8000;
/** Between two writes that only update counts and rates. */
const refreshMs = 60_000;
const recent = { ms: 86_400_000, max: 50 } as const;

export class OutageRecorder {
  readonly #store: AlertStore;
  readonly #modules: OutageRecorderModules;
  readonly #firstAt: number;
  #dead: ReadonlySet<string> = new Set();
  #recorded: { readonly version: string; readonly outages: readonly OutageView[] } = {
    version: "[]",
    outages: [],
  };
  #savedAt = Number.NEGATIVE_INFINITY;
  ongoing: readonly OutageView[] = [];
  /** True if an outage can begin or end without any change of the records. */
  hasTraffic = false;

  constructor(store: AlertStore, modules: OutageRecorderModules) {
    this.#store = store;
    this.#modules = modules;
    this.#firstAt = modules.clock.now() + firstRecordMs;
  }

  async recent(sources: OutageSources): Promise<OutageView[]> {
    const recorded = await this.#readRecorded(sources.cluster.wallMs - 2 * recent.ms);
    const { ongoing, ended } = this.#advance(this.#store.state, sources);
    return [...recorded, ...ended, ...ongoing]
      .filter(({ startedAt, durationMs }) => sources.cluster.wallMs - startedAt - durationMs < recent.ms)
      .sort((a, b) => b.startedAt - a.startedAt)
      .slice(0, recent.max);
  }

  /** Rejects with AgentError. */
  async record(sources: () => OutageSources, signal: AbortSignal): Promise<void> {
    const { timeline, clock } = this.#modules;
    const { outages = noOutages } = this.#store.state;
    const { cluster, hosts } = sources();
    const isRemembered = outages.gaps.length + outages.spans.length + Object.keys(outages.rates).length > 0;
    this.hasTraffic =
      isRemembered || hosts.some(({ machineId }) => cluster.table.descriptionOf(machineId)?.ingress?.history);
    if (!this.hasTraffic) this.ongoing = [];
    if (!this.hasTraffic || cluster.catalog.registry.format < formats.outages) return;
    await this.#probe(sources());
    const step = this.#advance(this.#store.state, sources());
    this.ongoing = step.ongoing;
    const isStale = clock.now() - this.#savedAt >= refreshMs && !isDeepStrictEqual(outages, step.record);
    if (clock.now() < this.#firstAt || !(isStale || needsSaving(outages, step.record))) return;
    await this.#store.update((state, write) => {
      if (signal.aborted) return state;
      const next = this.#advance(state, sources());
      write.add(timeline.writesOf(next.ended.map(entryOf)));
      return withOutages(state, next);
    });
    this.#savedAt = clock.now();
  }

  /** The dashboard asks every few seconds, so the timeline is read again only after another outage has been recorded. */
  async #readRecorded(since: number): Promise<readonly OutageView[]> {
    const version = JSON.stringify(this.#store.state.outages?.recordedUntil ?? []);
    if (version === this.#recorded.version) return this.#recorded.outages;
    const entries = await unlessAgentError(
      this.#modules.timeline.read({ since }, ({ kind }) => kind === "outage"),
    );
    if (!entries) return this.#recorded.outages;
    const outages = entries.flatMap(({ outage, project = "", message }) =>
      outage ? { ...outage, project, message, isOver: true } : [],
    );
    this.#recorded = { version, outages };
    return outages;
  }

  async #probe({ cluster, hosts }: OutageSources): Promise<void> {
    const silent = hosts
      .filter(({ machineId, state }) => state === "down" && !isReporting(machineId, cluster))
      .map(({ machineId }) => machineId);
    const verdicts = await Promise.all(
      silent.map(async (machine) => this.#dead.has(machine) || this.#modules.isUnreachable(machine)),
    );
    this.#dead = new Set(silent.filter((_machine, index) => verdicts[index]));
  }

  #advance({ outages = noOutages }: AlertState, sources: OutageSources): OutageStep {
    if (sources.cluster.catalog.registry.format < formats.outages)
      return { record: outages, ongoing: [], ended: [] };
    return advance(outages, outageFacts({ ...sources, self: this.#modules.machineId, dead: this.#dead }));
  }
}

function entryOf({ project, message, isOver: _isOver, ...outage }: OutageView): TimelineEntry {
  return { time: outage.startedAt, kind: "outage", message, project, outage };
}
