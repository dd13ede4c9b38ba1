/** `-w table`: lists in a frame, header in the middle of its column, cells to the right, texts of many words on several lines. */
import { printable } from "../../../../base/printable.ts";
import type { Printer } from "./answers.ts";
import type { Piece } from "./pieces.ts";
import { hashRows, healthRows, memberRows, type Rows, statusRows } from "./rows.ts";
import { wrapped } from "./wrap.ts";

/** Of a text that has blanks to be broken at. */
const cellWidthMax = 30;

export function framed({ header, rows: raw }: Rows): Piece[] {
  const rows = raw.map((row) => row.map(printable));
  const cells = rows.map((row) => row.map((cell) => wrapped(cell, cellWidthMax)));
  const widths = header.map((name, column) =>
    Math.max(name.length, ...rows.map((row) => widthOf(row[column]!))),
  );
  const rule = `+${widths.map((width) => "-".repeat(width + 2)).join("+")}+\n`;
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |\n`;
  const title = header.map((name, column) => {
    const room = widths[column]! - name.length;
    return name
      .toUpperCase()
      .padStart(name.length + Math.floor(room / 2))
      .padEnd(widths[column]!);
  });
  const body = cells.flatMap((row) =>
    Array.from({ length: Math.max(...row.map((lines) => lines.length)) }, (_, i) =>
      line(row.map((lines, column) => (lines[i] ?? "").padStart(widths[column]!))),
    ),
  );
  return [rule, line(title), rule, ...body, ...(rows.length > 0 ? [rule] : [])];
}

/** That of the widest line, but for one that was broken: then the column is as wide as it may be. */
function widthOf(cell: string): number {
  return Math.max(Math.min(cell.length, cellWidthMax), ...cell.split(" ").map((word) => word.length));
}

export const table: Printer = {
  members: (answer) => framed(memberRows(answer)),
  endpointStatus: (answer) => framed(statusRows(answer)),
  endpointHash: (answer) => framed(hashRows(answer)),
  endpointHealth: (answer) => framed(healthRows(answer)),
};
