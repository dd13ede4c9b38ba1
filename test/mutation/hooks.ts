/**
 * Applies a mutant to this process: `ARGOSY_MUTANT=NAME node --import ./test/mutation/hooks.ts SCRIPT`. Its files are replaced when they
 * are loaded. A run that never loads one of them proves nothing, and exits with code 3.
 *
 * prove.ts passes the compiled files in ARGOSY_MUTANT_MODULES. All other files come from the compile cache, so the process does not have
 * to load Node's type stripper, which costs more than most seeds.
 */
import { registerHooks } from "node:module";
import process from "node:process";

const exitUnused = 3;

const { ARGOSY_MUTANT: name, ARGOSY_MUTANT_MODULES: compiled } = process.env;
if (compiled) replaceModules(JSON.parse(compiled), "module");
else if (name) {
  const { modulesOf } = await import("./mutant.ts");
  const { mutantNamed } = await import("./mutants.ts");
  replaceModules(modulesOf(mutantNamed(name)), "module-typescript");
}

function replaceModules(modules: [url: string, source: string][], format: string): void {
  const waiting = new Map(modules);
  registerHooks({
    load(url, context, nextLoad) {
      const source = waiting.get(url);
      if (source === undefined) return nextLoad(url, context);
      waiting.delete(url);
      return { format, source, shortCircuit: true };
    },
  });
  process.on("exit", (code) => {
    if (waiting.size === 0 || code !== 0) return;
    console.error(`${[...waiting.keys()]} was not loaded: mutant ${name} proves nothing here`);
    process.exitCode = exitUnused;
  });
}
