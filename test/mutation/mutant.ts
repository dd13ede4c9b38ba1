/**
 * What a mutant is: one deliberately broken place in the real source, as somebody could have written it. Nothing of it is in
 * the product: the source text is rewritten when the module is loaded (hooks.ts), in a child process.
 */
import { readFileSync } from "node:fs";

/** Who has to notice: what each runs and watches is in judges.ts. */
export type Judge =
  | "core"
  | "wal"
  | "values"
  | "unit"
  | "cluster"
  | "services"
  | "failover"
  | "edits"
  | "standby";

/** One change of the source. */
export interface Edit {
  /** Path from the root of the repository. */
  readonly file: string;
  /** Stands in `file` exactly once; a refactoring that changes it has to come by here. */
  readonly find: string;
  readonly replace: string;
}

/** A broken variant of the source. */
export interface Mutant extends Edit {
  readonly name: string;
  /** What is wrong with it, as a sentence without its end. */
  readonly what: string;
  /** Where two things guard against the same mistake, and either is enough: the other one. */
  readonly also?: Edit;
  readonly judge: Judge;
  /** The judge has to notice within so many seeds, from seed 1 on. */
  readonly seedsMax: number;
  /** For the checker `unit`: the test that must fail, by the start of its title. */
  readonly test?: { readonly file: string; readonly title: string };
  /** For the checker `cluster`, which checks the history only at the end: the fraction of each run that is simulated. */
  readonly fraction?: number;
  /** The checker's message must match this. */
  readonly failure?: RegExp;
}

export function detectedBy(file: string, title: string): Pick<Mutant, "judge" | "seedsMax" | "test"> {
  return { judge: "unit", seedsMax: 1, test: { file, title } };
}

/** A mutant that does not fit the source any more; the message says which and why. */
export class MutantMisfit extends Error {
  override readonly name = "MutantMisfit";
}

/** All its changes. */
export function editsOf(mutant: Mutant): readonly Edit[] {
  return mutant.also ? [mutant, mutant.also] : [mutant];
}

/** `source` with one change of the mutant. Throws MutantMisfit unless `find` is there exactly once. */
export function mutate(source: string, mutant: Mutant, edit: Edit = mutant): string {
  const { file, find, replace } = edit;
  const count = source.split(find).length - 1;
  if (count !== 1) {
    throw new MutantMisfit(`mutant ${mutant.name}: its text is ${count} times in ${file}, not once`);
  }
  if (find === replace) throw new MutantMisfit(`mutant ${mutant.name} changes nothing`);
  return source.replace(find, () => replace);
}

export function modulesOf(mutant: Mutant): [url: string, source: string][] {
  return editsOf(mutant).map((edit) => [urlOf(edit), mutate(sourceOf(edit), mutant, edit)]);
}

/** The address of the edit's file, as the module loader sees it. */
function urlOf({ file }: Edit): string {
  return new URL(`../../${file}`, import.meta.url).href;
}

/** The source that the edit is about, as it is now. */
export function sourceOf(edit: Edit): string {
  return readFileSync(new URL(urlOf(edit)), "utf8");
}
