/** Columns aligned with tabs, as fleetctl's are: scripts cut them at tabs. */

const tabWidth = 8;

/** Rows of equally many cells. Each column but the last ends at a tab stop, at least one blank behind its widest cell. */
export function tabbed(rows: ReadonlyArray<readonly string[]>): string {
  const widths = (rows[0] ?? []).map((_, column) => {
    const widest = Math.max(...rows.map((row) => [...row[column]!].length));
    return Math.ceil((widest + 1) / tabWidth) * tabWidth;
  });
  const cell = (text: string, column: number, row: readonly string[]): string => {
    if (column === row.length - 1) return text;
    return text + "\t".repeat(Math.ceil((widths[column]! - [...text].length) / tabWidth));
  };
  return rows.map((row) => `${row.map(cell).join("")}\n`).join("");
}
