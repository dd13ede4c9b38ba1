/**
 * What is to happen to the units of this host, and in which order (fleet.md 11.5): at most one job for each unit, the latest wish counts.
 * transaction.ts says which jobs a wish needs; whatever runs the units does them.
 *
 * A job waits for those that come before it by Before= and After=. Stops go in the opposite order, and before any start. Where the order
 * goes round in a circle, the oldest job goes ahead.
 */
import type { Relation } from "./relations.ts";
import { type JobType, type Surroundings, transactionFor } from "./transaction.ts";

export interface UnitNews {
  /** restarting: it has ended and will start again by itself. busy: on its way to active or over. */
  readonly progress: "active" | "busy" | "restarting" | "over";
  /** It did not end well. */
  readonly failed: boolean;
}

export type JobEffect =
  /** To be told to whatever runs the unit; a start that comes during a stop waits there for its end. */
  | { readonly type: "start" | "stop"; readonly unit: string }
  /** It is not started because of the other one. */
  | { readonly type: "dependency-failed"; readonly unit: string; readonly other: string };

export interface JobsModules extends Omit<Surroundings, "isOver"> {
  readonly newsOf: (unit: string) => UnitNews;
  readonly stopsWhenUnneeded: (unit: string) => boolean;
}

interface Job {
  type: JobType;
  /** Whatever runs the unit has been told. */
  begun: boolean;
}

/** What keeps the other unit needed. */
const needs: readonly Relation[] = ["requires", "requisite", "wants", "bindsTo", "upholds"];

const unheardOf: UnitNews = { progress: "over", failed: false };

export class Jobs {
  readonly #modules: JobsModules;
  readonly #surroundings: Surroundings;
  /** In the order of the wishes. */
  readonly #jobs = new Map<string, Job>();
  /** What was last heard of each unit. */
  readonly #heard = new Map<string, UnitNews>();
  #effects: JobEffect[] = [];

  constructor(modules: JobsModules) {
    this.#modules = modules;
    this.#surroundings = { ...modules, isOver: (unit) => modules.newsOf(unit).progress === "over" };
  }

  /** What is still to be done for the unit. */
  jobOf(unit: string): JobType | null {
    return this.#jobs.get(unit)?.type ?? null;
  }

  /** Somebody wants this. Returns the effects, or what prevents it. */
  request(type: JobType, unit: string): readonly JobEffect[] | string {
    const problem = this.#want(type, unit);
    return problem ?? this.#go();
  }

  /** The state of a unit has changed, or may have. Never to be called while effects are carried out. */
  changed(unit: string): readonly JobEffect[] {
    const before = this.#heard.get(unit) ?? unheardOf;
    const news = this.#modules.newsOf(unit);
    this.#heard.set(unit, news);
    const job = this.#jobs.get(unit);
    const neverBegan = job?.type === "start" && job.begun && news.failed;
    if (job?.begun) this.#follow(unit, job, news, before);
    else if (news.progress === "restarting" && before.progress !== "restarting") this.#restartAlong(unit);
    if (news.progress === "over" && (before.progress !== "over" || neverBegan)) this.#ended(unit, news);
    return this.#go();
  }

  /** The unit is not on this host any more. */
  forget(unit: string): readonly JobEffect[] {
    this.#jobs.delete(unit);
    this.#heard.delete(unit);
    return this.#go();
  }

  #want(type: JobType, unit: string): string | null {
    const transaction = transactionFor(type, unit, this.#surroundings);
    if (typeof transaction === "string") return transaction;
    for (const [name, wanted] of transaction) {
      if (this.#jobs.get(name)?.type === wanted) continue;
      this.#jobs.delete(name);
      this.#jobs.set(name, { type: wanted, begun: false });
    }
    return null;
  }

  /** How a job that has begun goes on. */
  #follow(unit: string, job: Job, { progress, failed }: UnitNews, before: UnitNews): void {
    if (job.type === "start") {
      const gaveUp = progress === "over" || (progress === "restarting" && before.progress !== "restarting");
      if (progress === "active" || gaveUp) this.#jobs.delete(unit);
      if (gaveUp && failed) this.#failDependents(unit);
    } else if (progress === "over") {
      if (job.type === "stop") this.#jobs.delete(unit);
      else this.#jobs.set(unit, { type: "start", begun: false });
    }
  }

  /** Those that cannot do without a unit that did not start, and have not started either. */
  #failDependents(other: string): void {
    const { relations } = this.#modules;
    for (const relation of ["requires", "requisite", "bindsTo"] as const) {
      for (const unit of relations.to(other, relation)) {
        const job = this.#jobs.get(unit);
        if (job?.type === "start" && !job.begun) this.#failDependency(unit, other);
      }
    }
  }

  #failDependency(unit: string, other: string): void {
    this.#jobs.delete(unit);
    this.#effects.push({ type: "dependency-failed", unit, other });
    this.#failDependents(unit);
  }

  /** A unit that starts again by itself takes those along that a restart by hand would. */
  #restartAlong(unit: string): void {
    this.#want("restart", unit);
    // Whatever runs it does that without being told.
    this.#jobs.set(unit, { type: "start", begun: true });
  }

  #ended(unit: string, { failed }: UnitNews): void {
    const { relations } = this.#modules;
    for (const bound of relations.to(unit, "bindsTo"))
      if (!this.#jobs.has(bound) && !this.#surroundings.isOver(bound)) this.#want("stop", bound);
    for (const relation of needs)
      for (const other of relations.of(unit, relation))
        if (this.#isUnneeded(other)) this.#want("stop", other);
    for (const next of relations.of(unit, failed ? "onFailure" : "onSuccess")) this.#want("start", next);
  }

  #isUnneeded(unit: string): boolean {
    const { relations, stopsWhenUnneeded } = this.#modules;
    const { isOver } = this.#surroundings;
    if (!stopsWhenUnneeded(unit) || isOver(unit) || this.#jobs.has(unit)) return false;
    const users = needs.flatMap((relation) => relations.to(unit, relation));
    return users.every((user) => isOver(user) && !this.#jobs.has(user));
  }

  /** Begins whatever can begin. */
  #go(): readonly JobEffect[] {
    let next = this.#nextToBegin();
    while (next) {
      this.#begin(next);
      next = this.#nextToBegin();
    }
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #nextToBegin(): string | undefined {
    const waiting = [...this.#jobs.keys()].filter((unit) => !this.#jobs.get(unit)!.begun);
    const free = waiting.find((unit) => !this.#mustWait(unit));
    // If nothing is under way and nothing may begin, the order goes round in a circle.
    return free ?? (waiting.length === this.#jobs.size ? waiting[0] : undefined);
  }

  #mustWait(unit: string): boolean {
    const starts = this.#jobs.get(unit)!.type === "start";
    const { relations } = this.#modules;
    return [...this.#jobs].some(([other, job]) => {
      if (other === unit) return false;
      const [after, before] = [relations.isAfter(unit, other), relations.isAfter(other, unit)];
      if (!starts) return before && job.type !== "start";
      const fights = this.#conflict(unit, other);
      return after || ((before || fights) && job.type !== "start");
    });
  }

  #conflict(one: string, other: string): boolean {
    const { relations } = this.#modules;
    return relations.of(one, "conflicts").includes(other) || relations.of(other, "conflicts").includes(one);
  }

  #begin(unit: string): void {
    const job = this.#jobs.get(unit)!;
    job.begun = true;
    const { progress } = this.#modules.newsOf(unit);
    if (job.type !== "start") {
      this.#effects.push({ type: "stop", unit });
      if (progress === "over") this.#follow(unit, job, { progress, failed: false }, unheardOf);
      return;
    }
    const missing = this.#missingFor(unit);
    if (missing !== undefined) this.#failDependency(unit, missing);
    else if (progress === "active") this.#jobs.delete(unit);
    else this.#effects.push({ type: "start", unit });
  }

  /** A unit that has to be active before this one can start, and is not. */
  #missingFor(unit: string): string | undefined {
    const { relations, presenceOf, newsOf } = this.#modules;
    const bound = relations.of(unit, "bindsTo").filter((other) => relations.isAfter(unit, other));
    return [...relations.of(unit, "requisite"), ...bound].find(
      (other) => presenceOf(other) !== "assumed" && newsOf(other).progress !== "active",
    );
  }
}
