/**
 * Laws of the engine, over random clusters: what it decides, change by change, is what an engine decides that looks at
 * everything every time; and decisions come to an end, whatever units ask for.
 */
import fc from "fast-check";
import { test } from "tap";
import { Instant } from "../../../../src/base/ids.ts";
import { desiredUnits } from "../../../../src/units/core/desired.ts";
import { type Decision, Engine } from "../../../../src/units/core/engine.ts";
import { MachineTable } from "../../../../src/units/core/machine-table.ts";
import { Registry, type RegistryChange, registryKeys } from "../../../../src/units/core/registry.ts";
import { resetRegistry } from "../../../support/reset-registry.ts";
import { changesOf, reportOf, ttlMs } from "./build.ts";
import { plainDecisions } from "./plain-engine.ts";

const machines = ["m1", "m2"];
const names = ["a.service", "b.service", "c@1.service", "c@2.service", "d.timer"];

/** A small cluster whose machines do as the registry says when they are told to. */
class Cluster {
  readonly registry = new Registry();
  readonly table = new MachineTable({ ttlMs, since: Instant(0) });
  readonly engine: Engine;
  now = Instant(0);
  #revision = 1;
  readonly #silent = new Set<string>();
  readonly #draining = new Set<string>();

  constructor() {
    resetRegistry(this.registry, [], 1);
    this.engine = new Engine(this);
    for (const id of machines) this.report(id);
  }

  write(changes: readonly Omit<RegistryChange, "revision">[]): void {
    const revision = ++this.#revision;
    const delta = this.registry.apply(
      changes.map((change) => ({ ...change, revision })),
      revision,
    );
    this.engine.registryChanged(delta);
  }

  /** The machine has done what it is to do, and says so; `slow`: it has not, and still holds what it held. */
  report(id: string, slow = false): void {
    if (this.#silent.has(id)) return;
    const metadata = id === "m1" ? {} : { disk: "ssd" };
    const machine = { id, metadata };
    const known = this.table.machines.get(id);
    const units = slow && known ? [...known.units.keys()] : [...desiredUnits(this.registry, machine).keys()];
    const revision = slow && known ? known.report.revision : this.#revision;
    const report = reportOf({ id, metadata, units, revision, draining: this.#draining.has(id) });
    this.engine.reported(id, this.table.take(report, this.now));
  }

  toggle(id: string, what: "silent" | "draining"): void {
    const set = what === "silent" ? this.#silent : this.#draining;
    if (!set.delete(id)) set.add(id);
    this.report(id);
  }

  pass(ms: number): void {
    this.now = Instant(this.now + ms);
    for (const id of machines) this.report(id);
  }

  /** Everything that the engine decides now, held against the plain one. */
  decide(): Decision[] {
    this.engine.timePassed(this.now);
    const made: Decision[] = [];
    while (this.engine.hasWork(true)) {
      const decision = this.engine.step(this.now);
      if (decision) made.push(decision);
    }
    const words = made.map(({ type, unit, machine }) => `${type} ${unit} ${machine}`);
    const plain = plainDecisions(this.registry, this.table, this.now);
    if (JSON.stringify(words) !== JSON.stringify(plain)) {
      throw new Error(`decided ${words.join(", ")}; plainly it would be ${plain.join(", ")}`);
    }
    return made;
  }

  carryOut(decisions: readonly Decision[], isLost: (index: number) => boolean = () => false): void {
    for (const [i, decision] of decisions.entries()) {
      if (!isLost(i)) this.write(changesBy(decision));
      this.engine.written(decision);
    }
  }
}

function changesBy(decision: Decision): { key: string; value: string | null }[] {
  const { type, unit, machine } = decision;
  const target = registryKeys.target(unit);
  const release = registryKeys.release(unit);
  if (type === "settle") return [{ key: release, value: null }];
  if (type === "unassign")
    return [
      { key: target, value: null },
      { key: release, value: machine },
    ];
  return [{ key: target, value: machine }, ...(decision.settles ? [{ key: release, value: null }] : [])];
}

const fleet = fc.subarray(
  [
    "Conflicts=c@*.service",
    "Conflicts=a.service",
    "Conflicts=*",
    "MachineMetadata=disk=ssd",
    "MachineID=m1",
    "MachineOf=a.service",
    "MachineOf=b.service",
    "MachineOf=d.timer",
    "Replaces=a.service",
    "Replaces=b.service",
    "Replaces=c@*.service",
    "Global=true",
    "Lost=wait",
  ],
  { maxLength: 3 },
);

type Event = (cluster: Cluster) => void;
const name = fc.constantFrom(...names);
const machine = fc.constantFrom(...machines);
const event: fc.Arbitrary<Event> = fc.oneof(
  {
    weight: 5,
    arbitrary: fc
      .record({ name, fleet, desired: fc.constantFrom("inactive", "loaded", "launched", "launched") })
      .map((unit) => say(`write ${JSON.stringify(unit)}`, (c) => c.write(changesOf(unit, 0)))),
  },
  name.map((unit) =>
    say(`remove ${unit}`, (c) => {
      const target = c.registry.units.get(unit)?.target;
      const keys = [registryKeys.object(unit), registryKeys.targetState(unit), registryKeys.target(unit)];
      const changes: { key: string; value: string | null }[] = keys.map((key) => ({ key, value: null }));
      if (target) changes.push({ key: registryKeys.release(unit), value: target });
      c.write(changes);
    }),
  ),
  machine.map((id) => say(`${id} falls silent or speaks`, (c) => c.toggle(id, "silent"))),
  machine.map((id) => say(`${id} drains or not`, (c) => c.toggle(id, "draining"))),
  machine.map((id) => say(`${id} is slow`, (c) => c.report(id, true))),
  machine.map((id) => say(`${id} reports`, (c) => c.report(id))),
  fc.constantFrom(1_000, ttlMs / 2, ttlMs).map((ms) => say(`${ms} ms pass`, (c) => c.pass(ms))),
  fc
    .tuple(machine, fc.constantFrom("ssd", "hdd", "", null))
    .map(([id, value]) =>
      say(`disk of ${id} is ${value}`, (c) => c.write([{ key: registryKeys.metadata(id, "disk"), value }])),
    ),
  fc
    .constantFrom("run", "wait", null)
    .map((value) => say(`default is ${value}`, (c) => c.write([{ key: registryKeys.defaultLost(), value }]))),
);

function say(text: string, does: Event): Event {
  return Object.assign(does, { [fc.toStringMethod]: () => text });
}

test("change by change it decides what looking at everything gives", async () => {
  const turn = fc.record({ event, lost: fc.nat(), turns: fc.nat({ max: 2 }) });
  fc.assert(
    fc.property(fc.array(turn, { maxLength: 25 }), (turns) => {
      const cluster = new Cluster();
      for (const { event: happens, lost, turns: rounds } of turns) {
        happens(cluster);
        for (let i = 0; i < rounds; i++) cluster.carryOut(cluster.decide(), (n) => (lost >> n) % 8 === 7);
      }
    }),
    { numRuns: Number(process.env.ENGINE_RUNS ?? 1500) },
  );
});

test("it comes to rest: no unit is moved for ever, whatever units ask for", async () => {
  fc.assert(
    fc.property(fc.array(event, { maxLength: 15 }), (events) => {
      const cluster = new Cluster();
      for (const happens of events) happens(cluster);
      for (let round = 0; ; round++) {
        const decisions = cluster.decide();
        cluster.carryOut(decisions);
        for (const id of machines) cluster.report(id);
        if (decisions.length === 0) return;
        if (round > 30) throw new Error(`still deciding: ${JSON.stringify(decisions)}`);
      }
    }),
    { numRuns: Number(process.env.ENGINE_RUNS ?? 1500) },
  );
});
