/**
 * The short form of `npm run mutants`: a selection of the mutants that need whole agents, and all others.
 * Each starts at the seed that detected it according to docs/internals/mutants.md. A change of the source can move that
 * seed, which makes this test slower until `npm run mutants -- NAME --write` updates the page.
 */
import { test } from "tap";
import { onlyInLongRuns } from "../support/repetitions.ts";
import { mutants } from "./mutants.ts";
import { prove } from "./prove.ts";
import { readTable } from "./table.ts";

const known = new Map(readTable().map(({ name, seeds }) => [name, Number(seeds) || 1]));
/** A run of whole agents takes several seconds. */
const quickMutants = [
  "compare-gone-key",
  "expire-too-early",
  "proposed-again",
  "read-before-applied",
  "read-without-barrier",
  "snapshot-half-loaded",
  "snapshot-not-recorded",
  "watch-gap-at-hand-over",
  "watch-half-revision",
  // One for each rule of the service simulation.
  "rollout-below-bound",
  "rollout-without-deadline",
  "stop-without-confirmation",
  "tick-not-claimed",
  "volume-move-without-last-pass",
  "volume-replaced-data-deleted",
  "volume-two-writers",
];
const cheapJudges = ["core", "wal", "values", "edits", "standby"];
const cheap = mutants.filter(({ judge }) => cheapJudges.includes(judge));
const expensive = mutants.filter(({ name, judge }) => judge === "unit" || quickMutants.includes(name));

async function areNoticed(t, chosen) {
  for (const mutant of chosen) {
    const first = known.get(mutant.name) ?? 1;
    const verdict = await prove(mutant, { first, count: mutant.seedsMax, control: false });
    const replay = `npm run mutants -- ${mutant.name}`;
    if (verdict.type === "caught" && verdict.seed !== first)
      t.comment(`record the new seed of ${mutant.name} with ${replay} --from ${verdict.seed} --write`);
    if (verdict.type === "caught") t.pass(`${mutant.name}: seed ${verdict.seed}: ${verdict.check}`);
    else if (verdict.type === "survived")
      t.fail(`${mutant.name} survived ${verdict.seeds} seeds`, { replay });
    else t.fail(`${mutant.name} could not be judged`, { replay, output: verdict.output });
  }
}

test(`each of ${cheap.length} mutants is noticed by a simulation of one part`, (t) => areNoticed(t, cheap));

test(`each of ${expensive.length} more is noticed`, { skip: onlyInLongRuns }, (t) =>
  areNoticed(t, expensive),
);
