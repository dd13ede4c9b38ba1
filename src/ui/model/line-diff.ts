/** The difference between two values, as lines that start with `+`, `-` or a space. */

const contextLines = 2;
const linesMax = 200;
/** Beyond this many pairs of lines, the changed region is shown as replaced whole. */
const pairsMax = 250_000;

export function lineDiff(before: string, after: string): string[] {
  const [old, next] = [before.split("\n"), after.split("\n")];
  let start = 0;
  while (start < old.length && old[start] === next[start]) start++;
  let end = 0;
  while (end < Math.min(old.length, next.length) - start && old.at(-1 - end) === next.at(-1 - end)) end++;
  const lines = [
    ...marked(" ", old.slice(Math.max(0, start - contextLines), start)),
    ...align(old.slice(start, old.length - end), next.slice(start, next.length - end)),
    ...marked(" ", old.slice(old.length - end).slice(0, contextLines)),
  ];
  return lines.length > linesMax
    ? [...lines.slice(0, linesMax), `  (${lines.length - linesMax} more lines)`]
    : lines;
}

function marked(mark: string, lines: readonly string[]): string[] {
  return lines.map((line) => `${mark} ${line}`);
}

/** Keeps a longest common subsequence. */
function align(old: readonly string[], next: readonly string[]): string[] {
  const lines: string[] = [];
  let [i, j] = [0, 0];
  if (old.length * next.length <= pairsMax) {
    const width = next.length + 1;
    const lengths = new Uint32Array((old.length + 1) * width);
    const common = (row: number, column: number): number => lengths[row * width + column]!;
    for (let row = old.length - 1; row >= 0; row--)
      for (let column = next.length - 1; column >= 0; column--)
        lengths[row * width + column] =
          old[row] === next[column]
            ? common(row + 1, column + 1) + 1
            : Math.max(common(row + 1, column), common(row, column + 1));
    while (i < old.length && j < next.length) {
      if (old[i] === next[j]) {
        lines.push(`  ${old[i++]}`);
        j++;
      } else lines.push(common(i + 1, j) >= common(i, j + 1) ? `- ${old[i++]}` : `+ ${next[j++]}`);
    }
  }
  return [...lines, ...marked("-", old.slice(i)), ...marked("+", next.slice(j))];
}
