/**
 * One run: a cluster of whole servers under a plan of faults, with clients that remember. Everything happens in virtual
 * time, in one synchronous computation (turns.ts): the same plan gives the same run, which its digest tells.
 */

import { AssertionFailure } from "../../../src/base/assert.ts";
import { AgentError, errnoOf, messageOf } from "../../../src/base/errors.ts";
import { hex, type Index, Instant } from "../../../src/base/ids.ts";
import { type Clock, type Logger, silent } from "../../../src/base/ports.ts";
import type { KvClient } from "../../../src/store/state/kv.ts";
import { WalError } from "../../../src/store/storage/wal/errors.ts";
import { checkHistory } from "../../checker/check.ts";
import type { History } from "../../checker/history.ts";
import { countWrites } from "../../checker/once.ts";
import { tell } from "../../checker/violation.ts";
import { seededRandom } from "../../support/random.ts";
import { startWorkload, type Workload } from "../../workload/workload.ts";
import { Violation } from "../checks.ts";
import { Bursts } from "./bursts.ts";
import { ClusterChecks } from "./checks.ts";
import { Deployer } from "./deployer.ts";
import { DiskScenarios } from "./disks.ts";
import { FailoverScenarios } from "./failover.ts";
import { Faults } from "./faults.ts";
import { GoClients } from "./go-clients.ts";
import { Host } from "./host.ts";
import { LossScenarios } from "./losses.ts";
import { SimNetwork } from "./network.ts";
import { Operator } from "./operator.ts";
import { PartialFailures } from "./partial-failures.ts";
import type { Plan } from "./plan.ts";
import { Residents } from "./residents.ts";
import { type SimProcess, Turns, takeOverTheLoop } from "./turns.ts";
import { V2Clients } from "./v2-clients.ts";

/** What came of a run. */
export interface Outcome {
  readonly plan: Plan;
  /** Null: everything held. */
  readonly violation: string | null;
  /** When it was noticed. */
  readonly atMs: number;
  /** Of all that was sent and answered; equal for equal runs. */
  readonly digest: string;
  readonly faults: Readonly<Record<string, number>>;
  readonly counts: Readonly<Record<string, number>>;
  readonly story: readonly string[];
  readonly history: History;
}

export interface WorldOptions {
  /** Lines of the story that are kept: the last ones. 0: none. */
  readonly storyLines?: number;
  /** Tells of every log line too. */
  readonly verbose?: boolean;
}

/** Runs the plan. To be called from a turn of the real loop, once in its process: it takes the loop over. */
export function runPlan(plan: Plan, options: WorldOptions = {}): Outcome {
  return new World(plan, options).run();
}

class World {
  readonly #plan: Plan;
  readonly #options: WorldOptions;
  readonly #turns = theTurns();
  readonly #network: SimNetwork;
  readonly #checks = new ClusterChecks();
  readonly #hosts: Host[] = [];
  readonly #clock: Clock;
  readonly #operator: Operator;
  readonly #faults: Faults;
  readonly #residents: Residents;
  readonly #deployer: Deployer | null;
  /** In some runs: they cost time. */
  readonly #v2: V2Clients | null;
  readonly #partial: PartialFailures | null;
  readonly #failover: FailoverScenarios | null;
  readonly #disks: DiskScenarios | null;
  readonly #losses: LossScenarios | null;
  readonly #goClients: GoClients | null;
  readonly #bursts = new Bursts(this.#turns, () => this.#leader());
  #workload: Workload | null = null;
  #violation: string | null = null;
  #violatedAtMs = 0;
  #digest = 0x811c9dc5;
  readonly #story: string[] = [];
  readonly #counts = { stops: 0 };

  constructor(plan: Plan, options: WorldOptions) {
    this.#plan = plan;
    this.#options = options;
    const turns = this.#turns;
    this.#clock = new SimProcessOfWorld(turns);
    this.#network = new SimNetwork(turns, seededRandom(plan.seed ^ 0x2e7));
    this.#network.delivered = (from, to, message) => {
      this.#note(turns.now * 1000);
      this.#note(Number(from & 0xffffffn));
      this.#note(Number(to & 0xffffffn));
      this.#note(message.term);
      this.#note(message.type.length);
    };
    const narrate = (line: string): void => this.#narrate(line);
    const violate = (problem: string): void => this.#violate(problem);
    const random = seededRandom(plan.seed ^ 0x5e41);
    this.#deployer = plan.services
      ? new Deployer({ plan, turns, clock: this.#clock, random, hosts: this.#hosts, narrate, violate })
      : null;
    this.#partial = plan.partial
      ? new PartialFailures({ plan, turns, hosts: this.#hosts, network: this.#network })
      : null;
    const modules = {
      plan,
      partial: this.#partial,
      deployer: this.#deployer,
      turns,
      network: this.#network,
      hosts: this.#hosts,
      chains: {
        chainAt: (index: Index) => this.#checked(() => this.#checks.stateAt(index)),
        stands: (index: Index, chain: number) =>
          this.#checked(() => {
            this.#note(chain);
            this.#checks.stands(turns.current?.name ?? "?", index, chain);
          }),
      },
      fatal: (host: Host, error: unknown) => this.#fatal(host, error),
      refused: (host: Host, error: unknown) => this.#refused(host, error),
      removed: (host: Host) => turns.after(0, null, () => this.#retired(host)),
      logger: (host: Host) => this.#logger(host),
    };
    for (let index = 0; index < plan.hosts; index++) this.#hosts.push(new Host(index, modules));
    this.#operator = new Operator({
      turns,
      random: seededRandom(plan.seed ^ 0x09e7),
      clock: this.#clock,
      hosts: this.#hosts,
      stepMs: plan.electionMs,
      narrate,
      retire: (host) => {
        host.kill("power");
        host.wipe();
      },
    });
    this.#faults = new Faults({
      plan,
      turns,
      hosts: this.#hosts,
      network: this.#network,
      operator: this.#operator,
      narrate,
    });
    const common = { turns, clock: this.#clock, hosts: this.#hosts, narrate, violate };
    this.#failover = plan.failover
      ? new FailoverScenarios({ ...common, random: seededRandom(plan.seed ^ 0xfa11), faults: this.#faults })
      : null;
    this.#disks = plan.disks ? new DiskScenarios({ ...common, faults: this.#faults }) : null;
    this.#losses = plan.losses
      ? new LossScenarios({ ...common, random: seededRandom(plan.seed ^ 0x7055), network: this.#network })
      : null;
    this.#goClients = plan.goClients
      ? new GoClients({ ...common, random: seededRandom(plan.seed ^ 0x60c2) })
      : null;
    this.#residents = new Residents({
      plan,
      turns,
      clock: this.#clock,
      hosts: this.#hosts,
      hostFor: (client) => this.#hostFor(client),
      violate,
    });
    this.#v2 =
      plan.seed % 3 === 0 && !plan.services
        ? new V2Clients({
            turns,
            clock: this.#clock,
            random: seededRandom(plan.seed ^ 0x0702),
            thinkMs: plan.thinkMs[1],
            hostFor: (client) => this.#hostFor(client),
          })
        : null;
    turns.rested = (process) => this.#rested(process);
  }

  run(): Outcome {
    const { durationMs } = this.#plan;
    const bug = (error: unknown): void => this.#violate(`unhandled: ${stackOf(error)}`);
    process.on("unhandledRejection", bug);
    let endedAtMs = 0;
    let items = 0;
    try {
      this.#begin();
      // Without faults, a run ends with its scenarios.
      const scenarios = this.#failover ?? this.#losses;
      if (scenarios && this.#plan.faults.length === 0) this.#until(durationMs, () => scenarios.isOver);
      else this.#runUntil(durationMs);
      const problems = this.#finish();
      if (problems.length > 0) this.#violate(problems.join("; "));
      else this.#judge();
    } catch (error) {
      this.#violate(error instanceof Violation ? error.message : stackOf(error));
    } finally {
      process.off("unhandledRejection", bug);
      endedAtMs = this.#turns.now;
      items = this.#turns.count;
      this.#turns.reset();
    }
    const { counts } = this.#workload!;
    return {
      plan: this.#plan,
      violation: this.#violation,
      atMs: Math.round(this.#violation === null ? endedAtMs : this.#violatedAtMs),
      digest: this.#digest.toString(16),
      faults: this.#faults.counts,
      counts: {
        ...this.#counts,
        ...this.#operator.counts,
        ...this.#network.counts,
        ok: counts.ok,
        refused: counts.refused,
        unknown: counts.unknown,
        items,
        units: this.#residents.units,
        ...(this.#plan.bursts && { burstWrites: this.#bursts.acknowledged.length }),
        ...this.#v2?.counts,
        ...(this.#goClients && { ...this.#goClients.counts, ...countWrites(this.#workload!.history()) }),
        ...this.#failover?.counts,
        ...this.#partial?.counts,
        ...this.#disks?.counts,
        ...this.#losses?.counts,
        ...this.#deployer?.counts,
        ...this.#deployer?.volumes.counts,
        ...this.#deployer?.images.counts,
        ...this.#deployer?.certificates?.counts,
      },
      story: this.#story,
      history: this.#workload!.history(),
    };
  }

  #begin(): void {
    const plan = this.#plan;
    this.#turns.enter(null, () => {
      for (let index = 0; index < plan.members; index++) this.#hosts[index]!.boot();
      this.#workload = startWorkload(
        {
          seed: plan.seed,
          clients: plan.clients,
          ...(plan.only ? { only: plan.only } : {}),
          thinkMs: [...plan.thinkMs],
          timeoutMs: 5000 + 2 * plan.electionMs,
          leaseTtlSeconds: Math.ceil((3 * plan.electionMs) / 1000),
          watchSilenceMs: Math.max(10_000, 4 * plan.electionMs),
        },
        { clock: this.#clock, kvOf: (client) => this.#kvOf(client) },
      );
      this.#residents.start();
      this.#v2?.start();
      void this.#disks?.run();
      void this.#losses?.run();
      if (plan.bursts) this.#bursts.start(plan.faults);
      if (this.#failover) void this.#failover.run().then(() => this.#deployer!.start());
      else this.#deployer?.start();
    });
  }

  #kvOf(client: number): KvClient | null {
    const direct = this.#hostFor(client)?.life?.kv ?? null;
    // The last client makes the final reads, which need no short deadline.
    if (!direct || !this.#goClients || client === this.#plan.clients) return direct;
    return this.#goClients.kvOf(client, direct);
  }

  /** Clients move from host to host. */
  #hostFor(client: number): Host | null {
    const { hosts, electionMs, bursts } = this.#plan;
    const leader = bursts ? this.#leader() : null;
    if (leader?.life?.kv) return leader;
    const epoch = Math.floor(this.#turns.now / (electionMs * 8));
    for (let tried = 0; tried < hosts; tried++) {
      const host = this.#hosts[(client + epoch + tried) % hosts]!;
      if (host.life?.kv) return host;
    }
    return null;
  }

  #runUntil(end: number): void {
    while (this.#turns.now < end && this.#violation === null)
      this.#turns.runUntil(Math.min(end, this.#turns.now + 10_000));
    if (this.#violation !== null) throw new Violation(this.#violation);
  }

  /** Runs on until it holds; false if it does not within `ms`. */
  #until(ms: number, holds: () => boolean): boolean {
    for (const end = this.#turns.now + ms; !holds(); ) {
      if (this.#turns.now >= end) return false;
      this.#runUntil(Math.min(end, this.#turns.now + 100));
    }
    return true;
  }

  /** Heals everything, and says what does not come right. */
  #finish(): readonly string[] {
    const { electionMs } = this.#plan;
    const turns = this.#turns;
    const patienceMs = 60_000 + 40 * electionMs;
    this.#narrate("faults end");
    turns.enter(null, () => {
      this.#operator.patient = true;
      this.#faults.end();
      this.#deployer?.stop();
    });
    const healedMs = turns.now;
    if (!this.#until(patienceMs, () => this.#leader() !== null)) return ["no leader after the faults ended"];
    if (!this.#until(patienceMs * 4, () => this.#operator.idle))
      return ["the operator does not come to an end"];
    if (!this.#until(patienceMs, () => this.#allServe())) return [`not all serve: ${this.#whoDoesNot()}`];
    let done: readonly string[] | null = null;
    turns.enter(null, () => {
      void this.#workload!.stop()
        .then(() => this.#workload!.finish({ healedMs, withinMs: patienceMs }))
        .then(async (report) => {
          const lost = this.#plan.bursts ? await this.#bursts.lost() : [];
          done = [...report.problems, ...lost.map((key) => `the acknowledged write of ${key} is lost`)];
        });
    });
    if (!this.#until(patienceMs * 3, () => done !== null)) return ["the workload does not come to an end"];
    if (done!.length > 0) return done!;
    this.#v2?.stop();
    if (this.#v2 && !this.#until(patienceMs, () => this.#v2!.problem() === null))
      return [this.#v2.problem()!];
    if (!this.#until(patienceMs, () => this.#allEqual())) return [`not equal at the end: ${this.#stands()}`];
    if (!this.#until(patienceMs, () => this.#residents.allRunOnce()))
      return ["not every unit runs on one machine"];
    if (this.#partial && !this.#until(patienceMs * 3, () => this.#partial!.problem() === null))
      return [this.#partial.problem()!];
    if (this.#deployer && !this.#until(patienceMs * 3, () => this.#deployer!.problem() === null))
      return [this.#deployer.problem()!];
    const certificates = this.#deployer?.certificates;
    if (certificates && !this.#until(patienceMs, () => certificates.problem() === null))
      return [certificates.problem()!];
    return [];
  }

  #judge(): void {
    const { electionMs } = this.#plan;
    const history = this.#workload!.history({ leaseLingerMs: 20_000 + 8 * electionMs });
    const { violations } = checkHistory(history);
    if (violations.length > 0) this.#violate(violations.map(tell).join("\n"));
  }

  #leader(): Host | null {
    return this.#hosts.find(({ server }) => server?.shell.role === "leader") ?? null;
  }

  #members(): Host[] {
    return this.#hosts.filter(({ identity, removed }) => identity !== null && !removed);
  }

  #allServe(): boolean {
    const leader = this.#leader()?.server?.shell;
    return (
      leader !== undefined &&
      this.#members().every(
        ({ server }) => server?.shell.leader === leader.leader && server!.shell.applied >= leader.commit - 50,
      )
    );
  }

  #whoDoesNot(): string {
    return this.#hosts
      .map(({ name, identity, life, server }) => {
        const at = server
          ? `${server.shell.role} of term ${server.shell.term} at ${server.shell.applied}`
          : "no server";
        return `${name} ${identity === null ? "no member" : life === null ? "down" : at}`;
      })
      .join(", ");
  }

  #stands(): string {
    return this.#members()
      .map(({ name, server }) => `${name} applied ${server?.shell.applied} commit ${server?.shell.commit}`)
      .join(", ");
  }

  /** All at the same index, with the same rows: those of the history once compaction has come through. */
  #allEqual(): boolean {
    const indexes = new Set(this.#members().map(({ server }) => server?.shell.applied));
    if (indexes.size !== 1) return false;
    const digests = this.#members().map(({ state }) => state.digest());
    return new Set(digests).size === 1;
  }

  // What processes do to themselves.

  #rested(process: SimProcess): void {
    for (const { life } of this.#hosts) {
      if (life?.process === process && life.server) this.#checks.rested(life.server.raft);
    }
    this.#residents.look();
    this.#deployer?.look();
    if (this.#violation !== null) throw new Violation(this.#violation);
  }

  #fatal(host: Host, error: unknown): void {
    const expected = error instanceof AgentError && !(error instanceof AssertionFailure) && host.diskSuspect;
    this.#narrate(`${host.name} stops: ${messageOf(error)}`);
    if (!expected) this.#violate(`${host.name} stops: ${stackOf(error)}`);
    this.#stop(host);
  }

  #refused(host: Host, error: unknown): void {
    this.#narrate(`${host.name} does not start: ${messageOf(error)}`);
    if (error instanceof WalError && host.flipped) {
      this.#turns.after(0, null, () => {
        host.kill("kill");
        this.#operator.replace(host, true);
      });
      return;
    }
    if (error instanceof AgentError && error.code === "server.removed") {
      this.#turns.after(0, null, () => this.#retired(host));
      return;
    }
    const joins = error instanceof AgentError && error.code.startsWith("join.");
    const waits =
      joins || (host.diskSuspect && (error instanceof AgentError || errnoOf(error) !== undefined));
    if (!waits) this.#violate(`${host.name} does not start: ${stackOf(error)}`);
    this.#stop(host);
  }

  /** Down, and up again later: what a service manager does. */
  #stop(host: Host): void {
    const { life } = host;
    this.#counts.stops++;
    this.#turns.after(0, null, () => {
      if (host.life === life) host.kill("kill");
    });
    this.#turns.after(this.#plan.electionMs * 0.5, null, () => {
      host.up();
    });
  }

  #retired(host: Host): void {
    this.#narrate(`${host.name} was removed`);
    host.removed = true;
    host.kill("kill");
  }

  // Telling.

  #checked<Result>(check: () => Result): Result {
    try {
      return check();
    } catch (error) {
      this.#violate(messageOf(error));
      throw error;
    }
  }

  #violate(problem: string): void {
    if (this.#violation !== null) return;
    this.#violation = problem;
    this.#violatedAtMs = this.#turns.now;
    this.#narrate(`VIOLATION ${problem}`);
  }

  #note(value: number): void {
    this.#digest = Math.imul(this.#digest ^ (value | 0), 0x01000193) >>> 0;
  }

  #narrate(line: string): void {
    const { storyLines = 200 } = this.#options;
    if (storyLines === 0) return;
    this.#story.push(`[${Math.round(this.#turns.now)}] ${line}`);
    if (this.#story.length > storyLines) this.#story.splice(0, this.#story.length - storyLines);
  }

  #logger(host: Host): Logger {
    const tell = (fields: object, message: string): void => {
      const text = JSON.stringify(fields, (_key, value: unknown) =>
        typeof value === "bigint" ? hex(value) : value,
      );
      this.#narrate(`${host.name} ${message} ${text}`);
    };
    const logger: Logger = { debug() {}, info: tell, warn: tell, error: tell, child: () => logger };
    return this.#options.verbose ? logger : { ...silent, error: tell, child: () => this.#logger(host) };
  }
}

/** The clock of the clients and of the operator. */
class SimProcessOfWorld implements Clock {
  readonly #turns: Turns;

  constructor(turns: Turns) {
    this.#turns = turns;
  }

  now(): Instant {
    return Instant(this.#turns.now);
  }

  wallMs(): number {
    return this.#turns.now;
  }

  at(at: Instant, fire: () => void): { cancel(): void } {
    let live = true;
    this.#turns.agenda.at(at, () => {
      if (live) this.#turns.enter(null, fire);
    });
    return {
      cancel: () => {
        live = false;
      },
    };
  }
}

const loop: { turns: Turns | null } = { turns: null };

/** There is one loop to take over; each run begins it anew. */
function theTurns(): Turns {
  if (loop.turns === null) {
    loop.turns = new Turns();
    takeOverTheLoop(loop.turns);
  }
  loop.turns.reset();
  return loop.turns;
}

function stackOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const cause = error.cause === undefined ? "" : `\ncaused by ${stackOf(error.cause)}`;
  return `${error.stack ?? messageOf(error)}${cause}`;
}
