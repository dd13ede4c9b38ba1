/** The table of mutants in docs/internals/mutants.md, between two marks: written by run.ts --write, compared by a unit test. */
import { readFileSync, writeFileSync } from "node:fs";
import type { Mutant } from "./mutant.ts";
import { mutants } from "./mutants.ts";
import type { Verdict } from "./prove.ts";

/** A mutant and what became of it. */
export interface Proof {
  readonly mutant: Mutant;
  readonly verdict: Verdict;
}

/** One row of the page. */
export interface Row {
  readonly name: string;
  readonly judge: string;
  /** The seed that detects the mutant. */
  readonly seeds: string;
}

const page = new URL("../../docs/internals/mutants.md", import.meta.url);
const begin = "<!-- mutants: begin, written by npm run mutants -- --write -->";
const end = "<!-- mutants: end -->";
const head = ["| Mutant | Checker | Seed |", "|---|---|--:|"];

/** Replaces the rows of these mutants; those of others stay, and none that is gone does. */
export function writeTable(proofs: readonly Proof[]): void {
  const fresh = new Map(proofs.map((proof) => [proof.mutant.name, rowOf(proof)]));
  const old = readTable().filter(({ name }) => !fresh.has(name) && mutants.some((one) => one.name === name));
  const rows = [...fresh.values(), ...old].sort((left, right) => (left.name < right.name ? -1 : 1));
  const text = readFileSync(page, "utf8");
  const [before, after] = [text.indexOf(begin), text.indexOf(end)];
  const table = [...head, ...rows.map(lineOf)].join("\n");
  writeFileSync(page, `${text.slice(0, before)}${begin}\n${table}\n${text.slice(after)}`);
}

/** The rows on the page. Throws if the marks are not there. */
export function readTable(): Row[] {
  const text = readFileSync(page, "utf8");
  const [before, after] = [text.indexOf(begin), text.indexOf(end)];
  if (before === -1 || after < before)
    throw new Error("docs/internals/mutants.md has lost the marks of its table");
  const lines = text.slice(before + begin.length, after).split("\n");
  return lines.filter((line) => line.startsWith("| `")).map(parse);
}

function parse(line: string): Row {
  const [quoted, judge, seeds] = line
    .slice(1, -1)
    .split(" | ")
    .map((cell) => cell.trim());
  return { name: quoted!.replaceAll("`", ""), judge: judge!, seeds: seeds! };
}

function lineOf({ name, judge, seeds }: Row): string {
  return `| \`${name}\` | ${judge} | ${seeds} |`;
}

function rowOf({ mutant: { name, judge }, verdict }: Proof): Row {
  const seeds = verdict.type === "caught" ? String(verdict.seed) : `**not caught (${verdict.type})**`;
  return { name, judge, seeds };
}
