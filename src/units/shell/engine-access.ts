/**
 * The way to the unit engine, on this agent or on another: machines report to it, and it alone knows what they report. Who asks while a leader is
 * elected, or has only begun to hear of the machines, waits for a moment instead of being told that nothing runs.
 */
import { messageOf } from "../../base/errors.ts";
import type { Instant } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { sleep } from "../../base/sleep.ts";
import { UnitsError } from "../core/errors.ts";
import type { UnitExplanation } from "../core/explain.ts";
import { stretchFor } from "../core/pace.ts";
import { type MachineReport, type ReportAnswer, reportRetryMs } from "../core/report.ts";
import type { MachineQuery, MachineView, StatePiece, UnitFacts, UnitStateView } from "../core/service.ts";
import type { EngineAnswers } from "./engine-answers.ts";
import type { EngineLoop } from "./engine-loop.ts";
import type { CheckIns, LeaderLocator, PeerHttp } from "./ports.ts";
import { StateLists } from "./state-lists.ts";

export interface EngineAccessModules {
  readonly leader: LeaderLocator;
  readonly http: PeerHttp;
  readonly clock: Clock;
  /** True if this host has units with `Lost=stop`. Its fence leaves no time for longer timeouts. */
  readonly isFenced?: () => boolean;
  readonly checkIns?: CheckIns | undefined;
  /** The engine of this agent, while it leads. */
  readonly own: () => EngineLoop | null;
}

/** Names of 256 bytes, three characters for some of them, within the 16 KiB that a request's head may have. */
const namesPerRequest = 20;
/** An election takes less. Without an engine for longer, nobody waits for one any more. */
const absenceMs = 2_000;
const lookAgainMs = 50;
/** A new leader may hold a question back for 1.5 s (engine-loop.ts). */
const answerMs = 2_000;
/** Questions that are held back at the leader take a connection each, of the few that all questions share. */
const settlingMax = 2;

export class EngineAccess {
  /** A report that takes so long is better replaced by a fresh one. */
  readonly #timeoutMs: number;
  /** A stretched timeout leaves time for another report before the TTL ends. */
  readonly #stretchedMsMax: number;
  readonly #modules: EngineAccessModules;
  readonly #lists = new StateLists();
  /** Since when nobody has found an engine. */
  #absentSince: Instant | null = null;
  #settling = 0;
  #machines = 0;
  #reporting: { readonly url: string; readonly abort: AbortController } | null = null;
  #lastRevision = 0;

  constructor({ agentTtlMs }: { readonly agentTtlMs: number }, modules: EngineAccessModules) {
    this.#timeoutMs = Math.max(200, reportRetryMs(agentTtlMs) * 2);
    this.#stretchedMsMax = agentTtlMs * 0.6;
    this.#modules = modules;
  }

  /** The revision of the registry up to which this machine was last confirmed by an engine; 0 if it never was. */
  get lastRevision(): number {
    return this.#lastRevision;
  }

  machines({ withLost = false } = {}): Promise<readonly MachineView[]> {
    return this.#list(withLost ? "?lost" : "", { withLost });
  }

  /** A small part of `machines`, which every host may ask for. */
  machineAddresses(): Promise<readonly Pick<MachineView, "name" | "primaryIp">[]> {
    return this.#list("?addresses", {});
  }

  #list(search: string, query: MachineQuery): Promise<readonly MachineView[]> {
    return this.#patiently(async () => {
      const own = await this.ownMachines(query);
      if (own) return own;
      const answer = await this.#ask(await this.#url(), "GET", `/argosy/v1/engine/machines${search}`);
      return (answer as { machines: readonly MachineView[] }).machines;
    });
  }

  states(): Promise<readonly UnitStateView[]> {
    return this.#patiently(async () => {
      const own = await (await this.#informed())?.states();
      if (own) return own;
      const url = await this.#url();
      const states: UnitStateView[] = [];
      for (let query = ""; ; ) {
        const piece = (await this.#ask(url, "GET", `/argosy/v1/engine/states${query}`)) as StatePiece;
        for (const state of piece.states) states.push(state);
        if (piece.isLast) return states;
        query = `?list=${piece.list}&from=${states.length}`;
      }
    });
  }

  statesOf(names: readonly string[]): Promise<readonly UnitStateView[]> {
    return this.#patiently(async () => {
      const own = await this.ownUnitFacts(names);
      if (own) return own.states;
      const url = await this.#url();
      const states: UnitStateView[] = [];
      for (let at = 0; at < names.length; at += namesPerRequest) {
        const some = names.slice(at, at + namesPerRequest).map(encodeURIComponent);
        const answer = await this.#ask(url, "GET", `/argosy/v1/engine/units?names=${some.join()}`);
        states.push(...(answer as UnitFacts).states);
      }
      return states;
    });
  }

  explain(name: string): Promise<UnitExplanation | null> {
    return this.#patiently(async () => {
      const own = await this.ownExplanation(name);
      if (own) return own.explanation;
      const path = `/argosy/v1/engine/units/${encodeURIComponent(name)}/explanation`;
      const answer = await this.#ask(await this.#url(), "GET", path);
      return (answer as { explanation: UnitExplanation | null }).explanation;
    });
  }

  /** Resolves when the unit runs, or has failed, or after so long at most. Rejects with `units.no-leader`. */
  async settled(name: string, withinMs: number): Promise<void> {
    const own = this.#modules.own();
    if (own) return own.settled(name, withinMs);
    if (this.#settling === settlingMax) return;
    const url = await this.#url();
    const within = Math.min(withinMs, this.#timeoutMs / 2);
    this.#settling++;
    try {
      const unit = encodeURIComponent(name);
      await this.#ask(url, "GET", `/argosy/v1/engine/units/${unit}/settled?within=${within}`);
    } finally {
      this.#settling--;
    }
  }

  /** Not patient: the machine knows better what to do next. */
  async report(report: MachineReport): Promise<ReportAnswer> {
    const own = this.#modules.own();
    const answer = await (own ? own.report(report) : this.#send(report));
    // So that the next absence is not taken for one that began long ago, when somebody last asked.
    if (answer.confirmed || answer.reason === "skipped") {
      this.#absentSince = null;
      this.#lastRevision = report.revision;
    }
    return answer;
  }

  /** A report that waits for another leader would delay the first report to this one. */
  leaderIs(url: string): void {
    if (this.#reporting?.url !== url) this.#reporting?.abort.abort();
  }

  get #stretch(): number {
    return this.#modules.isFenced?.() ? 1 : stretchFor(this.#machines);
  }

  async #send(report: MachineReport): Promise<ReportAnswer> {
    const { checkIns, leader } = this.#modules;
    const path = `/argosy/v1/machines/${encodeURIComponent(report.machine.id)}/report`;
    const checkIn = checkIns?.tag?.();
    if (leader.stretch) leader.stretch = this.#stretch;
    let answer: ReportAnswer | undefined;
    try {
      const [url, abort] = [await this.#url(), new AbortController()];
      this.#reporting = { url, abort };
      answer = (await this.#ask(url, "POST", path, { ...report, checkIn }, abort.signal)) as ReportAnswer;
      this.#machines = answer.machines ?? this.#machines;
      if (leader.stretch) leader.stretch = this.#stretch;
      return answer;
    } finally {
      this.#reporting = null;
      if (checkIn !== undefined) checkIns?.reported?.(checkIn, answer?.checkedIn === true);
    }
  }

  async ownStates(list: number | null, from: number): Promise<StatePiece | null> {
    if (list !== null) return this.#lists.next(list, from);
    const states = await (await this.#informed())?.states();
    return states ? this.#lists.begin(states) : null;
  }

  async ownMachines({ withLost = false } = {}): Promise<readonly MachineView[] | null> {
    const answers = await this.#informed();
    return answers && [...answers.machines(), ...(withLost ? answers.lostMachines() : [])];
  }

  async ownUnitFacts(names: readonly string[]): Promise<UnitFacts | null> {
    return (await this.#informed())?.factsOf(names) ?? null;
  }

  async ownExplanation(name: string): Promise<{ explanation: UnitExplanation | null } | null> {
    const answers = await this.#informed();
    return answers ? { explanation: answers.explain(name) } : null;
  }

  async #informed(): Promise<EngineAnswers | null> {
    const engine = this.#modules.own();
    await engine?.informed;
    return engine?.answers ?? null;
  }

  /** Asks again while there is no engine, but not for ever. */
  async #patiently<Answer>(ask: () => Promise<Answer>): Promise<Answer> {
    const { clock } = this.#modules;
    // Its own: reports may get through all the time, over a connection older than the firewall that stops this question.
    let since: Instant | null = null;
    for (;;) {
      try {
        const answer = await ask();
        this.#absentSince = null;
        return answer;
      } catch (error) {
        if (!(error instanceof UnitsError) || error.code !== "units.no-leader") throw error;
        this.#absentSince ??= clock.now();
        since ??= this.#absentSince;
        if (clock.now() >= since + absenceMs) throw error;
        await sleep(clock, lookAgainMs);
      }
    }
  }

  async #url(): Promise<string> {
    const leader = await this.#modules.leader.leader();
    if (leader && !leader.self) return leader.url;
    throw new UnitsError("no unit engine leader is available", { code: "units.no-leader" });
  }

  async #ask(
    url: string,
    method: "GET" | "POST",
    path: string,
    body?: unknown,
    signal?: AbortSignal,
  ): Promise<unknown> {
    const timeoutMs = method === "GET" ? Math.max(answerMs, this.#timeoutMs) : this.#timeoutMs;
    const request = {
      method,
      timeoutMs: Math.max(timeoutMs, Math.min(timeoutMs * this.#stretch ** 2, this.#stretchedMsMax)),
      ...(signal && { signal }),
      ...(body === undefined ? {} : { body }),
    };
    try {
      return await this.#modules.http.request(`${url.replace(/\/$/, "")}${path}`, request);
    } catch (cause) {
      const problem = `request to the unit engine at ${url} failed: ${messageOf(cause)}`;
      throw new UnitsError(problem, { code: "units.no-leader" }, { cause });
    }
  }
}
