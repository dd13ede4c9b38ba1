/** Puts mutants before their judge, each in a child process of its own. */
import { spawn } from "node:child_process";
import { stripTypeScriptTypes } from "node:module";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { judges } from "./judges.ts";
import { type Mutant, modulesOf } from "./mutant.ts";

/** What became of a mutant. */
export type Verdict =
  /** Noticed at `seed`, the `seeds`th that was tried. `check` is what did not hold, in the judge's words. */
  | {
      readonly type: "caught";
      readonly seed: number;
      readonly seeds: number;
      readonly check: string;
      readonly ms: number;
    }
  /** All seeds held: the judge has a hole. */
  | { readonly type: "survived"; readonly seeds: number; readonly ms: number }
  /** The run ended in no way that a judge ends; `output` is the end of what it said. */
  | { readonly type: "failed"; readonly output: string; readonly ms: number };

const root = fileURLToPath(new URL("../../", import.meta.url));
/** Kept of each end of what a child says: a verdict stands at the beginning of a long report, a crash at the end. */
const keptBytes = 64 * 1024;
const startSeconds = 60;

/**
 * Tries seeds from `first` on, `count` at most. With `control` the seed that catches the mutant has to hold without it, or the
 * judge has seen something else.
 */
export async function prove(
  mutant: Mutant,
  { first, count, control }: { first: number; count: number; control: boolean },
): Promise<Verdict> {
  const started = performance.now();
  const { code, output } = await judged(mutant, first, count, mutant.name);
  const ms = performance.now() - started;
  if (code === 0) return { type: "survived", seeds: count, ms };
  const violation = /^seed (\d+)(?: at \d+ ms)?: (.+)$/m.exec(output);
  if (code !== 1 || !violation) {
    return { type: "failed", output: `exit code ${code}: ${output.slice(-2000)}`, ms };
  }
  const seed = Number(violation[1]);
  if (mutant.failure && !mutant.failure.test(violation[2]!))
    return { type: "failed", output: `expected ${mutant.failure}, but got ${violation[0]}`, ms };
  const without = control ? await judged(mutant, seed, 1, "") : null;
  if (without !== null && without.code !== 0) {
    const problem = `seed ${seed} does not hold without the mutant either: ${without.output.slice(-2000)}`;
    return { type: "failed", output: problem, ms };
  }
  return { type: "caught", seed, seeds: seed - first + 1, check: violation[2]!.trim(), ms };
}

/** Runs the judge with the mutant of that name armed; none if it is empty. */
async function judged(
  mutant: Mutant,
  first: number,
  count: number,
  name: string,
): Promise<{ code: number | null; output: string }> {
  const { command, secondsPerSeedMax } = judges[mutant.judge];
  const args = ["--import", "./test/mutation/hooks.ts", ...command(first, count, mutant)];
  const modules = name ? modulesOf(mutant).map(([url, source]) => [url, stripTypeScriptTypes(source)]) : [];
  const env = {
    NODE_COMPILE_CACHE: `${root}node_modules/.cache/compiled`,
    ...process.env,
    ARGOSY_MUTANT: name,
    ARGOSY_MUTANT_MODULES: JSON.stringify(modules),
    NODE_NO_WARNINGS: "1",
  };
  const child = spawn(process.execPath, args, { cwd: root, env, stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8");
    stream.on("data", (text: string) => {
      output += text;
      if (output.length > 2 * keptBytes) output = output.slice(0, keptBytes) + output.slice(-keptBytes);
    });
  }
  const patience = setTimeout(() => child.kill("SIGKILL"), (startSeconds + count * secondsPerSeedMax) * 1000);
  const code = await new Promise<number | null>((resolve, reject) => {
    child.on("error", reject);
    child.on("close", resolve);
  });
  clearTimeout(patience);
  return { code, output };
}

/** Runs `work` on every item, `width` at a time, and keeps the order of the results. */
export async function inParallel<Item, Result>(
  items: readonly Item[],
  width: number,
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = new Array(items.length);
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < items.length) {
      const at = next++;
      results[at] = await work(items[at]!);
    }
  };
  await Promise.all(Array.from({ length: width }, lane));
  return results;
}
