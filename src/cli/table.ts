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

/** The columns of a table. Each key is a heading. */
export type Cells<Item> = Readonly<Record<string, (item: Item) => string | number | null | undefined>>;

/** A table with one row per item. */
export function columns<Item>(items: readonly Item[], cells: Cells<Item>): string {
  const rows = items.map((item) => Object.values(cells).map((cell) => String(cell(item) ?? "")));
  return table(Object.keys(cells), rows);
}
