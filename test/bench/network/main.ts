/**
 * `npm run bench -- network [repair] [newcomer] [throughput] [udp] [crowd] [containers] [--runs N]`: the overlay's figures, as
 * tables. All hosts of the lab share this machine's processors. Never fails on a figure.
 */
import { cpus, release } from "node:os";
import process from "node:process";
import { parseArgs } from "node:util";
import { containers } from "./containers.ts";
import { crowd } from "./crowd.ts";
import { newcomer } from "./newcomer.ts";
import { repair } from "./repair.ts";
import { throughput } from "./throughput.ts";
import { udp } from "./udp.ts";

const measures: Readonly<Record<string, (runs: number) => Promise<string[][]>>> = {
  repair,
  newcomer,
  throughput,
  udp,
  crowd,
  containers,
};

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { runs: { type: "string", default: "20" } },
});
const words = positionals.slice(1);
const unknown = words.filter((word) => measures[word] === undefined);
if (unknown.length > 0) {
  console.error(
    `bench network: no measure is called ${unknown.join(", ")}; there are ${Object.keys(measures).join(", ")}`,
  );
  process.exit(2);
}
console.log(`${cpus().length} processors, ${cpus()[0]?.model}, Linux ${release()}`);
for (const word of words.length > 0 ? words : Object.keys(measures)) {
  console.error(`measuring ${word} ...`);
  const [head, ...rows] = await measures[word]!(Number(values.runs));
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  console.log(["", line(head!), line(head!.map(() => "---")), ...rows.map(line)].join("\n"));
}
process.exit();
