/**
 * The judge of the log's mutants: `node test/mutation/judge-wal.ts --seed N --count M` runs lives of the real log on simulated
 * disks (test/unit/store/storage/wal/crash-run.ts) and ends with exit code 1 at the first that came back wrong.
 */
import process from "node:process";
import { parseArgs } from "node:util";
import { crashRun } from "../unit/store/storage/wal/crash-run.ts";

/** Crashes in one life. */
const rounds = 12;

const { values } = parseArgs({
  options: { seed: { type: "string", default: "1" }, count: { type: "string", default: "1" } },
});
const first = Number(values.seed);
for (let seed = first; seed < first + Number(values.count); seed++) {
  try {
    await crashRun(seed, rounds);
  } catch (error) {
    const { message, name, cause } = error as Error;
    const prefix = `seed ${seed}: `;
    if (!message.startsWith(prefix) && name !== "AssertionFailure") throw error;
    console.log(
      `${prefix}${inShort(message.replace(prefix, ""))}${cause instanceof Error ? `: ${inShort(cause.message)}` : ""}`,
    );
    process.exit(1);
  }
}
console.log(`${values.count} seeds from ${first} hold`);

/** Without the entries, the path and the advice. */
function inShort(message: string): string {
  return message
    .replace(/\[[^\]]*\]/g, "[...]")
    .replace(/^\S+ is damaged at byte \d+: /, "")
    .replace(/\. Restore this file.*/s, "");
}
