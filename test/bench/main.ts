/**
 * `npm run bench -- start memory put`: measures dist/agent beside Debian's etcd in one run, and prints one table with the
 * ratio of the two. `--runs N` repeats what is rare (failover) so often, `--mib N` is the size of a large store (recovery), `--phases puts,txns` chooses of `loop`. Never
 * fails on a figure: machines differ, the ratio is what to look at.
 */
import { readFileSync } from "node:fs";
import { cpus } from "node:os";
import process from "node:process";
import { parseArgs } from "node:util";
import { type BenchOptions, defaultMeasures, type Figure, measures, measuresByTurns } from "./measures.ts";
import { argosy, etcd, isPresent } from "./server.ts";

const { values: flags, positionals: words } = parseArgs({
  allowPositionals: true,
  options: {
    runs: { type: "string", default: "50" },
    mib: { type: "string", default: "1024" },
    phases: { type: "string", default: "" },
  },
});
const options: BenchOptions = {
  runs: Number(flags.runs),
  mib: Number(flags.mib),
  phases: flags.phases.split(",").filter(Boolean),
};
const known = Object.keys({ ...measures, ...measuresByTurns });
const unknown = words.filter((word) => !known.includes(word));
if (unknown.length > 0) {
  console.error(`bench: no measure is called ${unknown.join(", ")}; there are ${known.join(", ")}`);
  process.exit(2);
}

const subjects = [argosy, etcd].filter(isPresent);
if (!subjects.includes(etcd))
  console.log("No /usr/bin/etcd to compare with (Debian: apt-get install etcd-server).");

const ticksBefore = processorTicks();
const rows: string[][] = [];
for (const word of words.length > 0 ? words : defaultMeasures) {
  const figures = await (measuresByTurns[word]?.(subjects) ?? oneAfterAnother(word));
  const theirs = figures[subjects.indexOf(etcd)] ?? [];
  for (const [i, { what, value, unit }] of (figures[subjects.indexOf(argosy)] ?? []).entries()) {
    const other = theirs[i]?.value;
    rows.push([what, unit, round(value), other === undefined ? "" : round(other), ratio(value, other)]);
  }
}
const width = (column: number) => Math.max(...table.map((row) => row[column]?.length ?? 0));
const table = [["", "", "argosy", "etcd", "argosy/etcd"], ...rows];
const widths = [0, 1, 2, 3, 4].map(width);
console.log(
  `\n${cpus().length} processors, ${cpus()[0]?.model}, Linux; both on loopback and the same file system\n`,
);
for (const row of table) {
  const cells = row.map((text, i) => (i < 2 ? text.padEnd(widths[i] ?? 0) : text.padStart(widths[i] ?? 0)));
  console.log(cells.join("  ").trimEnd());
}
const ticks = processorTicks();
const stolen = (ticks.stolen - ticksBefore.stolen) / (ticks.all - ticksBefore.all);
if (stolen >= 0.01)
  console.log(`\nThe hypervisor withheld ${Math.round(stolen * 100)} % of the processors' time.`);

async function oneAfterAnother(word: string): Promise<Figure[][]> {
  const figures: Figure[][] = [];
  for (const subject of subjects) {
    console.error(`measuring ${word} of ${subject.name} ...`);
    figures.push((await measures[word]?.(subject, options)) ?? []);
  }
  return figures;
}

/** From the first line of /proc/stat, whose eighth number is steal time (proc(5)). */
function processorTicks(): { all: number; stolen: number } {
  const numbers = readFileSync("/proc/stat", "latin1").split(/ +/, 9).slice(1).map(Number);
  return { all: numbers.reduce((sum, ticks) => sum + ticks), stolen: numbers[7] ?? 0 };
}

function round(value: number): string {
  return value >= 100 ? String(Math.round(value)) : value.toFixed(value >= 10 ? 1 : 2);
}

function ratio(value: number, other: number | undefined): string {
  return other === undefined || other === 0 ? "" : (value / other).toFixed(2);
}
