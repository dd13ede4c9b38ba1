/** Jobs over units that do as they are told, and a word for each thing that happens. */
import { test } from "tap";
import { loadUnit } from "../../../../../src/units/supervisor/core/directives/load-unit.ts";
import { type JobEffect, Jobs, type UnitNews } from "../../../../../src/units/supervisor/core/jobs/jobs.ts";
import { Relations } from "../../../../../src/units/supervisor/core/jobs/relations.ts";
import type { JobType, Presence } from "../../../../../src/units/supervisor/core/jobs/transaction.ts";
import { specifierHost } from "../../../../support/specifier-host.ts";

const over: UnitNews = { progress: "over", failed: false };
const active: UnitNews = { progress: "active", failed: false };

class Host {
  readonly states = new Map<string, UnitNews>();
  readonly relations = new Relations();
  readonly unneeded = new Set<string>();
  readonly jobs = new Jobs({
    relations: this.relations,
    presenceOf: (unit) => this.presenceOf(unit),
    newsOf: (unit) => this.states.get(unit) ?? over,
    stopsWhenUnneeded: (unit) => this.unneeded.has(unit),
  });

  /** Names to lines of [Unit]. */
  constructor(units: Record<string, string>) {
    for (const [letter, lines] of Object.entries(units)) {
      const name = `${letter}.service`;
      const text = `[Unit]\n${lines.replaceAll(/\b([a-z])\b/g, "$1.service")}\n[Service]\nExecStart=/bin/true`;
      const unit = loadUnit(name, text, specifierHost);
      if (unit.load !== "loaded") throw new Error(unit.problem);
      this.relations.set(name, unit.unit.dependencies);
      this.states.set(name, over);
      if (unit.unit.stopWhenUnneeded) this.unneeded.add(name);
    }
  }

  presenceOf(unit: string): Presence {
    if (unit === "y.service") return "assumed";
    return this.states.has(unit) ? "usable" : "missing";
  }

  wish(type: JobType, letter: string): string {
    const outcome = this.jobs.request(type, `${letter}.service`);
    return typeof outcome === "string" ? outcome : say(outcome);
  }

  becomes(letter: string, news: UnitNews): string {
    this.states.set(`${letter}.service`, news);
    return say(this.jobs.changed(`${letter}.service`));
  }

  /** Does all that is wanted, at once. */
  settle(said: string): string {
    const [word, letter] = said.split(" ") as [string, string];
    const rest = said.split(", ").slice(1).join(", ");
    if (said === "") return "";
    const news = word === "start" ? active : over;
    const more = word === "start" || word === "stop" ? this.becomes(letter.replace(",", ""), news) : "";
    return [`${word} ${letter.replace(",", "")}`, this.settle([rest, more].filter(Boolean).join(", "))]
      .filter(Boolean)
      .join(", ");
  }
}

function say(effects: readonly JobEffect[]): string {
  const letter = (unit: string): string => unit.replace(".service", "");
  return effects
    .map((effect) =>
      effect.type === "dependency-failed"
        ? `${letter(effect.unit)}-lacks-${letter(effect.other)}`
        : `${effect.type} ${letter(effect.unit)}`,
    )
    .join(", ");
}

test("Wants and Requires start together, After waits", async (t) => {
  const host = new Host({ a: "Wants=b z\nRequires=c y\nAfter=c b", b: "", c: "" });
  t.equal(host.wish("start", "a"), "start c, start b");
  t.equal(host.becomes("b", { progress: "busy", failed: false }), "");
  t.equal(host.becomes("c", active), "");
  t.equal(host.becomes("b", active), "start a");
  t.equal(host.becomes("a", active), "");
  t.equal(host.wish("start", "a"), "", "nothing to do");
});

test("what a start cannot do without", async (t) => {
  const host = new Host({
    a: "Requires=z",
    b: "Wants=a",
    c: "Requires=a",
    d: "Requisite=e",
    e: "",
    f: "BindsTo=e\nAfter=e",
  });
  t.equal(host.wish("start", "a"), "a.service requires z.service: z.service does not exist");
  t.equal(host.wish("start", "b"), "start b", "merely wanted");
  t.match(host.wish("start", "c"), /z.service does not exist/);
  t.equal(host.wish("start", "d"), "d-lacks-e");
  t.equal(host.wish("start", "f"), "start e");
  t.equal(host.becomes("e", { progress: "over", failed: true }), "f-lacks-e");
});

test("a failed dependency fails those that wait for it, and theirs", async (t) => {
  const host = new Host({
    a: "Requires=b\nAfter=b",
    b: "Requires=c\nAfter=c",
    c: "OnFailure=d",
    d: "",
    e: "Wants=c\nAfter=c",
  });
  t.equal(host.wish("start", "a"), "start c");
  t.equal(host.wish("start", "e"), "");
  t.equal(host.becomes("c", { progress: "over", failed: true }), "b-lacks-c, a-lacks-b, start e, start d");
});

test("stops go the other way round, and take along", async (t) => {
  const host = new Host({ a: "Requires=b\nAfter=b", b: "", c: "PartOf=b\nBefore=b", d: "Wants=b\nAfter=b" });
  for (const letter of ["a", "b", "c", "d"]) host.becomes(letter, active);
  t.equal(host.wish("stop", "b"), "stop a");
  t.equal(host.becomes("a", over), "stop b");
  t.equal(host.becomes("b", over), "stop c");
  t.equal(host.becomes("c", over), "");
});

test("a restart is a stop and a start, for those that come along too", async (t) => {
  const host = new Host({ a: "Requires=b\nAfter=b", b: "", c: "PartOf=b" });
  for (const letter of ["a", "b"]) host.becomes(letter, active);
  t.equal(host.settle(host.wish("restart", "b")), "stop a, stop b, start b, start a", "c does not run");
});

test("conflicts stop first", async (t) => {
  const host = new Host({ a: "Conflicts=b", b: "" });
  host.becomes("b", active);
  t.equal(host.wish("start", "a"), "stop b");
  t.equal(host.becomes("b", over), "start a");
  host.becomes("a", active);
  t.equal(host.settle(host.wish("start", "b")), "stop a, start b", "whoever of the two says so");
});

test("BindsTo follows every end, Requires only a stop that is asked for", async (t) => {
  const host = new Host({ a: "BindsTo=b\nAfter=b", b: "OnSuccess=d", c: "Requires=b", d: "" });
  for (const letter of ["a", "b", "c"]) host.becomes(letter, active);
  t.equal(host.becomes("b", over), "stop a, start d");
});

test("a unit that starts again by itself takes its dependents along", async (t) => {
  const host = new Host({ a: "Requires=b\nAfter=b", b: "" });
  for (const letter of ["a", "b"]) host.becomes(letter, active);
  t.equal(host.becomes("b", { progress: "restarting", failed: true }), "stop a");
  t.equal(host.becomes("a", over), "", "b is not back yet");
  t.equal(host.becomes("b", { progress: "busy", failed: false }), "");
  t.equal(host.becomes("b", active), "start a");
});

test("who is not needed any more", async (t) => {
  const host = new Host({ a: "Requires=c", b: "Wants=c", c: "StopWhenUnneeded=yes" });
  for (const letter of ["a", "b", "c"]) host.becomes(letter, active);
  t.equal(host.becomes("a", over), "");
  t.equal(host.becomes("b", over), "stop c");
});

test("a circle is cut at the oldest job, and the latest wish counts", async (t) => {
  const host = new Host({ a: "Wants=b\nAfter=b", b: "After=a" });
  t.equal(host.settle(host.wish("start", "a")), "start a, start b");
  t.equal(host.wish("stop", "a"), "stop a");
  t.equal(host.becomes("a", { progress: "busy", failed: false }), "");
  t.equal(host.wish("start", "a"), "start a", "whatever runs it waits for the end of the stop");
  t.equal(host.jobs.jobOf("a.service"), "start");
  t.equal(say(host.jobs.forget("a.service")), "");
  t.equal(host.jobs.jobOf("a.service"), null);
});
