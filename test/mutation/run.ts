/**
 * The whole mutation proof: `node test/mutation/run.ts [NAME...] [--judge NAME] [--from SEED] [--seeds MAX] [--write]`. Every
 * mutant starts at seed 1 (or `--from`), and has to be caught within its stated number of seeds (or `--seeds`). `--write` puts
 * the result into docs/internals/mutants.md. Ends with exit code 1 if one is not caught.
 */
import process from "node:process";
import { parseArgs } from "node:util";
import type { Mutant } from "./mutant.ts";
import { mutantNamed, mutants } from "./mutants.ts";
import { inParallel, prove, type Verdict } from "./prove.ts";
import { type Proof, writeTable } from "./table.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    judge: { type: "string" },
    from: { type: "string", default: "1" },
    seeds: { type: "string" },
    jobs: { type: "string", default: "2" },
    write: { type: "boolean", default: false },
  },
});
const named = positionals.length > 0 ? positionals.map(mutantNamed) : mutants;
const chosen = named.filter(({ judge }) => values.judge === undefined || judge === values.judge);
const proofs = await inParallel(chosen, Number(values.jobs), async (mutant): Promise<Proof> => {
  const count = Number(values.seeds ?? mutant.seedsMax);
  const verdict = await prove(mutant, { first: Number(values.from), count, control: true });
  console.log(`${mutant.name.padEnd(34)} ${sentence(mutant, verdict)}`);
  return { mutant, verdict };
});
const caught = proofs.filter(({ verdict }) => verdict.type === "caught").length;
console.log(`${caught} of ${proofs.length} mutants caught`);
if (values.write) writeTable(proofs);
process.exitCode = caught === proofs.length ? 0 : 1;

function sentence(mutant: Mutant, verdict: Verdict): string {
  const seconds = `${(verdict.ms / 1000).toFixed(1)} s`;
  switch (verdict.type) {
    case "caught":
      return `seed ${verdict.seed}, ${seconds}: ${verdict.check}`;
    case "survived":
      return `NOT CAUGHT in ${verdict.seeds} seeds of ${mutant.judge}, ${seconds}`;
    case "failed":
      return `FAILED, ${seconds}: ${verdict.output}`;
  }
}
