/** Merges the log streams of all hosts: first their earlier lines, sorted by time, then new lines as they arrive. */
import { AgentError } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports.ts";
import { sleep } from "../../../../base/sleep.ts";
import { within } from "../../../../base/within.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { AgentHost } from "../../../../host/agent-client.ts";
import { type HostRecord, type LogLine, type LogQuery, type LogRecord, logLimits } from "../core/records.ts";
import { Tail } from "../core/tail.ts";
import { covers, type LogTarget } from "../core/target.ts";
import { backlogCutWarning } from "./host-logs.ts";
import type { Emit } from "./ports.ts";

export interface MergeModules {
  /** With `problem`, the list is incomplete. */
  readonly hosts: () => Promise<{ readonly hosts: readonly AgentHost[]; readonly problem: string | null }>;
  /** Rejects with AgentError, and ends when its signal is aborted. */
  readonly streamOf: (
    host: AgentHost,
    query: LogQuery,
    signal: AbortSignal,
    emit: Emit<HostRecord>,
  ) => Promise<void>;
  readonly clock: Clock;
}

export interface MergeRequest {
  readonly target: LogTarget;
  readonly query: LogQuery;
  readonly signal: AbortSignal;
}

/** Hosts that send their earlier lines at the same time. */
const concurrency = 32;
/** Longer than the timeout of journalctl. */
const backlogMs = 40_000;
/** Time between searches for new hosts, and between attempts to reconnect. */
const refreshMs = 3000;

/** What one host may send before it has caught up, and per second afterwards. An honest host sends at most half of it. */
const hostAllowance = {
  records: 2 * logLimits.lines + 16,
  characters: 2 * logLimits.backlogBytes,
} as const;

interface HostState {
  isConnected: boolean;
  /** Where a new connection resumes. */
  since: number;
  problem: string | null;
}

export class LogMerge {
  readonly #request: MergeRequest;
  readonly #emit: Emit<LogRecord>;
  readonly #modules: MergeModules;
  readonly #states = new Map<string, HostState>();
  readonly #backlogSent = Promise.withResolvers<void>();
  readonly #startedAt: number;
  #backlog: Tail<LogLine & { host: string }> | null;

  constructor(request: MergeRequest, emit: Emit<LogRecord>, modules: MergeModules) {
    this.#request = request;
    this.#emit = emit;
    this.#modules = modules;
    this.#backlog = new Tail(request.query.lines);
    this.#startedAt = modules.clock.wallMs();
  }

  /** The caller aborts the request's signal afterwards, which closes the connections that remain. */
  async run(): Promise<void> {
    const { query, signal } = this.#request;
    const { hosts, problem } = await this.#modules.hosts();
    if (problem !== null) await this.#emit({ warning: problem });
    await this.#connectAll(hosts, () => query);
    await this.#sendBacklog();
    while (query.follow && !signal.aborted) {
      await sleep(this.#modules.clock, refreshMs);
      if (signal.aborted) return;
      const { hosts } = await this.#modules.hosts();
      await this.#connectAll(hosts, ({ since }) => ({ ...query, lines: logLimits.lines, since }));
    }
  }

  async #sendBacklog(): Promise<void> {
    const backlog = this.#backlog!;
    this.#backlog = null;
    const lines = backlog.lines();
    if (backlog.isCut) await this.#emit({ warning: backlogCutWarning });
    for (const line of lines) await this.#emit(line);
    this.#backlogSent.resolve();
  }

  async #connectAll(hosts: readonly AgentHost[], queryOf: (state: HostState) => LogQuery): Promise<void> {
    const queue = hosts.values();
    const work = async (): Promise<void> => {
      for (const host of queue) {
        const since = Math.max(this.#startedAt, this.#request.query.since);
        const state = this.#states.get(host.machineId) ?? { isConnected: false, since, problem: null };
        this.#states.set(host.machineId, state);
        if (state.isConnected || this.#request.signal.aborted) continue;
        const catchUp = (deadline: AbortSignal): Promise<boolean> =>
          new Promise((resolve) => {
            deadline.addEventListener("abort", () => resolve(false));
            void this.#pump(host, state, queryOf(state), () => resolve(true));
          });
        if (!(await within(this.#modules.clock, backlogMs, catchUp)) && this.#backlog)
          await this.#emit({ warning: `${host.name}: lines may be missing, because it responds slowly` });
      }
    };
    await Promise.all(Array.from({ length: concurrency }, work));
  }

  /** Calls `caughtUp` when the host has sent its earlier lines, or has failed. */
  async #pump(host: AgentHost, state: HostState, query: LogQuery, caughtUp: () => void): Promise<void> {
    const { target, signal } = this.#request;
    const { clock } = this.#modules;
    let isLive = false;
    let used = { records: 0, characters: 0, since: clock.now() };
    const charge = async (record: HostRecord): Promise<void> => {
      used.records++;
      used.characters +=
        "text" in record ? record.text.length : "warning" in record ? record.warning.length : 0;
      if (used.records <= hostAllowance.records && used.characters <= hostAllowance.characters) return;
      if (!isLive || !query.follow) throw unavailable("it sent more lines than a request may return");
      await sleep(clock, Math.max(0, used.since + 1000 - clock.now()));
      used = { records: 0, characters: 0, since: clock.now() };
    };
    const receive = async (record: HostRecord): Promise<void> => {
      await charge(record);
      if ("caughtUp" in record) {
        [isLive, state.problem] = [true, null];
        return caughtUp();
      }
      if ("warning" in record) return this.#emit({ warning: `${host.name}: ${record.warning}` });
      if (!covers(target, record.unit)) return;
      // The host's clock may differ from this one, so its own last line is the best place to resume.
      state.since = record.time + 0.001;
      const line = { ...record, host: host.name };
      if (this.#backlog && !isLive) return this.#backlog.add(line);
      await this.#backlogSent.promise;
      await this.#emit(line);
    };
    state.isConnected = true;
    let problem: string | null = null;
    try {
      await this.#modules.streamOf(host, query, signal, receive);
      if (query.follow || !isLive) problem = "it closed the connection";
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      problem = error.message;
    }
    if (problem !== null && state.problem === null && !signal.aborted)
      await this.#emit({ warning: `no logs from ${host.name}: ${problem}` });
    [state.isConnected, state.problem] = [false, problem];
    caughtUp();
  }
}
