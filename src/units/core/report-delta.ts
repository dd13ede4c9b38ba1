/**
 * The machine's side of short reports: it remembers what an engine has taken last, and the next report says only what differs.
 * Each delta speaks of every unit that was spoken of since that report, so one that was taken and not answered does no harm.
 */
import type { MachineReport, UnitReport } from "./report.ts";
import { sameState } from "./state.ts";

export class ReportDelta {
  #sequence = 0;
  #since = 0;
  #taken: ReadonlyMap<string, UnitReport> = new Map();
  #sent: ReadonlyMap<string, UnitReport> = new Map();
  /** Units in reports since then: nobody knows whether an engine has heard of them. */
  readonly #doubtful = new Set<string>();

  /** What the next report says of the units that the machine holds now. */
  next(units: readonly UnitReport[]): Pick<MachineReport, "sequence" | "since" | "units" | "gone"> {
    this.#sent = new Map(units.map((unit) => [unit.name, unit]));
    this.#sequence++;
    const { sequence, since } = { sequence: this.#sequence, since: this.#since };
    if (since === 0) return { sequence, since, units, gone: [] };
    for (const name of this.#taken.keys()) if (!this.#sent.has(name)) this.#doubtful.add(name);
    for (const unit of units)
      if (!sameReport(this.#taken.get(unit.name), unit)) this.#doubtful.add(unit.name);
    return {
      sequence,
      since,
      units: units.filter(({ name }) => this.#doubtful.has(name)),
      gone: [...this.#doubtful].filter((name) => !this.#sent.has(name)),
    };
  }

  /** An engine has taken the last report. */
  taken(): void {
    this.#since = this.#sequence;
    this.#taken = this.#sent;
    this.#doubtful.clear();
  }

  /** The engine knows nothing that could be built on: the next report says everything. */
  forget(): void {
    this.#since = 0;
  }
}

function sameReport(old: UnitReport | undefined, unit: UnitReport): boolean {
  if (old === unit) return true;
  return (
    old !== undefined && old.hash === unit.hash && old.launched === unit.launched && sameState(old, unit)
  );
}
