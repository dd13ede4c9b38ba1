/** Breaks a text between its words so that the lines are of about one length, as etcd's tables do. */

/** Lines of at most `widthMax`, or of the longest word; the last may be as short as it likes. */
export function wrapped(text: string, widthMax: number): string[] {
  const words = text.split(" ");
  const width = Math.max(widthMax, ...words.map((word) => word.length));
  const lineOf = (from: number, to: number): string => words.slice(from, to).join(" ");
  /** For the words from each on: where its first line ends, and how much room all lines leave, squared. */
  const best: Array<{ end: number; cost: number }> = [];
  for (let from = words.length - 1; from >= 0; from--) {
    best[from] = { end: words.length, cost: 0 };
    if (lineOf(from, words.length).length <= width) continue;
    best[from]!.cost = Number.POSITIVE_INFINITY;
    for (let end = from + 1; end < words.length && lineOf(from, end).length <= width; end++) {
      const cost = (width - lineOf(from, end).length) ** 2 + best[end]!.cost;
      if (cost < best[from]!.cost) best[from] = { end, cost };
    }
  }
  const lines: string[] = [];
  for (let from = 0; from < words.length; from = best[from]!.end) lines.push(lineOf(from, best[from]!.end));
  return lines;
}
