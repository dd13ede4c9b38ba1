/** The list of mutants fits the source as it is, and the page shows the list. Cheap: nothing is run here. */
import { test } from "tap";
import { editsOf, MutantMisfit, mutate, sourceOf } from "../../mutation/mutant.ts";
import { mutantNamed, mutants } from "../../mutation/mutants.ts";
import { readTable } from "../../mutation/table.ts";

test("every change of every mutant is in exactly one place", async (t) => {
  for (const mutant of mutants) {
    for (const edit of editsOf(mutant)) {
      t.not(mutate(sourceOf(edit), mutant, edit), sourceOf(edit), `${mutant.name}: ${edit.file}`);
    }
  }
});

test("names are unique, and there are enough", async (t) => {
  t.equal(new Set(mutants.map(({ name }) => name)).size, mutants.length);
  t.ok(mutants.length >= 24, `${mutants.length} mutants`);
  t.throws(() => mutantNamed("nothing"), /no mutant is called nothing/);
});

test("a mutant that no longer fits says so", async (t) => {
  const mutant = { ...mutants[0]!, find: "stands nowhere" };
  t.throws(() => mutate(sourceOf(mutant), mutant), MutantMisfit);
  t.throws(() => mutate("twice twice", { ...mutant, find: "twice" }), /2 times/);
});

test("docs/internals/mutants.md shows every mutant, each caught within its stated number of seeds", async (t) => {
  const rows = new Map(readTable().map((row) => [row.name, row]));
  for (const { name, judge, seedsMax } of mutants) {
    const row = rows.get(name);
    t.equal(row?.judge, judge, name);
    t.ok(Number(row?.seeds) <= seedsMax, `${name}: ${row?.seeds} seeds, ${seedsMax} stated`);
  }
  t.equal(rows.size, mutants.length, "and no other");
});
