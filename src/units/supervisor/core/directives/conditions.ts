/** Whether the conditions of a unit hold, once each was tested on the host (fleet.md 11.5). */
import type { Condition } from "./unit-settings.ts";

/** All must hold; of those with `|` one suffices. `met` tells how each test came out, before `!`. */
export function conditionsHold(conditions: readonly Condition[], met: readonly boolean[]): boolean {
  const holds = conditions.map(({ negated }, at) => met[at] !== negated);
  const triggering = holds.filter((_held, at) => conditions[at]!.triggering);
  const others = holds.filter((_held, at) => !conditions[at]!.triggering);
  return others.every(Boolean) && (triggering.length === 0 || triggering.some(Boolean));
}

type Comparison = (order: number) => boolean;

const comparisons: Readonly<Record<string, Comparison>> = {
  "<": (order) => order < 0,
  "<=": (order) => order <= 0,
  "=": (order) => order === 0,
  "!=": (order) => order !== 0,
  ">=": (order) => order >= 0,
  ">": (order) => order > 0,
};

/** `>= 6.1` against 6.12.3: what the operator says, and the rest of the text. Without one the operator is null. */
export function readComparison(text: string): {
  readonly holds: Comparison | null;
  readonly operand: string;
} {
  const [, operator, operand] = /^(<=|>=|!=|<|>|=)\s*(.*)$/s.exec(text) ?? [];
  return operator === undefined
    ? { holds: null, operand: text }
    : { holds: comparisons[operator]!, operand: operand! };
}

/** Negative, zero or positive: numbers inside the texts count as numbers. */
export function compareVersions(one: string, other: string): number {
  return one.localeCompare(other, "en", { numeric: true });
}
