/** Columns for people. */
import { printable } from "../base/printable.ts";

/** Rows under a header, each column as wide as its widest cell, two blanks between; an empty cell prints as `-`. */
export function table(header: readonly string[], rows: ReadonlyArray<readonly string[]>): string {
  const all = [header, ...rows.map((row) => row.map((cell) => (cell === "" ? "-" : printable(cell))))];
  const widths = header.map((_, column) =>
    all.reduce((width, row) => Math.max(width, row[column]?.length ?? 0), 0),
  );
  return all
    .map(
      (row) =>
        `${row
          .map((cell, column) => cell.padEnd(widths[column]!))
          .join("  ")
          .trimEnd()}\n`,
    )
    .join("");
}

/** A table with one row per item. Each key of `cells` is a heading. */
export function columns<Item>(
  items: readonly Item[],
  cells: Readonly<Record<string, (item: Item) => string | number | null | undefined>>,
): string {
  const rows = items.map((item) => Object.values(cells).map((cell) => String(cell(item) ?? "")));
  return table(Object.keys(cells), rows);
}
