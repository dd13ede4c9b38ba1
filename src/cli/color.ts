/** Colours the states in tables (table.ts). The text is escaped first, so the only escape sequences in the result are the ones below. */
import { printableLines } from "../base/printable.ts";

const stateColumns: ReadonlySet<string> = new Set(
  "STATE STATUS ACTIVE SUB HEALTH REACHABLE OUTCOME VERDICT".split(" "),
);
const colors: ReadonlyMap<string, number> = new Map(
  Object.entries({
    31: "failed gone down lost unhealthy unreachable unavailable expired no mtu checksum",
    32: "up live current ok active running healthy stable started succeeded valid yes assigned",
    33: "suspect activating deactivating auto-restart starting unstarted pending draining degraded deploying updating rolling-back rolled-back",
  }).flatMap(([code, states]) => states.split(" ").map((state) => [state, Number(code)] as const)),
);

/** A table starts at its header and ends at an empty line. */
export function withColoredStates(text: string): string {
  let offsets: number[] = [];
  const lines = printableLines(text).split("\n");
  const colored = lines.map((line) => {
    const cells = /\S+(?: \S+)*/g;
    if (/^[A-Z ]*$/.test(line)) {
      offsets = [...line.matchAll(cells)]
        .filter(([title]) => stateColumns.has(title))
        .map(({ index }) => index);
      return line;
    }
    return line.replace(cells, (cell, offset: number) =>
      offsets.includes(offset) && colors.has(cell) ? `\x1b[${colors.get(cell)}m${cell}\x1b[0m` : cell,
    );
  });
  return colored.join("\n");
}
