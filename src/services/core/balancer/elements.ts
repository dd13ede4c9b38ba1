/**
 * Turns changes of frontends into nft commands. A frontend with n targets stores them in the slots n² to n² + n - 1 of a
 * shared map, and one rule for each n in use looks up a random slot of that range:
 *
 *     dnat to ip daddr . numgen random mod 3 offset 9 map { 241.0.0.7 . 9 : a, 241.0.0.7 . 10 : b, 241.0.0.7 . 11 : c }
 *
 * Slot 1 always holds a target and is tried last, for a packet that is between two rules when n changes.
 */
import { type Frontend, type FrontendChange, type FrontendKind, frontendKinds } from "./frontends.ts";
import { table } from "./table.ts";

/** The elements of a frontend: for each `set { key`, the rest of the element. */
function elementsOf(frontend: Frontend | undefined): Map<string, string> {
  const elements = new Map<string, string>();
  if (!frontend) return elements;
  const { kind, key, targets } = frontend;
  if (kind !== "virtual") elements.set(`${kind}_${targets.length > 0 ? "served" : "refused"} { ${key}`, "");
  for (const [index, target] of targets.entries()) {
    const value = ` : ${target.replace(":", " . ")}`;
    if (index === 0) elements.set(`${kind}_targets { ${key} . 1`, value);
    elements.set(`${kind}_targets { ${key} . ${targets.length ** 2 + index}`, value);
  }
  return elements;
}

function pickRule(kind: FrontendKind, count: number): string {
  const slot = `numgen random mod ${count} offset ${count ** 2} map @${kind}_targets`;
  const statement =
    kind === "virtual"
      ? `dnat to ip daddr . ${slot}`
      : `meta l4proto ${kind} dnat ip to ${kind} dport . ${slot}`;
  return `add rule ${table} ${kind}_pick ${statement}\n`;
}

/** Follows one table, starting from `emptyTable`. */
export class TableUpdates {
  /** How many frontends have each number of targets. */
  readonly #counts: Record<FrontendKind, Map<number, number>> = {
    virtual: new Map(),
    tcp: new Map(),
    udp: new Map(),
  };

  /** Empty if the kernel needs no change. */
  commands(changes: readonly FrontendChange[]): string {
    const rulesBefore = frontendKinds.map((kind) => this.#rules(kind));
    let commands = "";
    for (const { before, after } of changes) {
      const [old, wanted] = [elementsOf(before), elementsOf(after)];
      for (const [key, value] of old)
        if (wanted.get(key) !== value) commands += `delete element ${table} ${key} }\n`;
      for (const [key, value] of wanted)
        if (old.get(key) !== value) commands += `add element ${table} ${key}${value} }\n`;
      this.#count(before, -1);
      this.#count(after, 1);
    }
    for (const [index, kind] of frontendKinds.entries()) {
      const rules = this.#rules(kind);
      if (rules !== rulesBefore[index]) commands += `flush chain ${table} ${kind}_pick\n${rules}`;
    }
    return commands;
  }

  #count(frontend: Frontend | undefined, step: number): void {
    if (!frontend?.targets.length) return;
    const counts = this.#counts[frontend.kind];
    const users = (counts.get(frontend.targets.length) ?? 0) + step;
    if (users > 0) counts.set(frontend.targets.length, users);
    else counts.delete(frontend.targets.length);
  }

  #rules(kind: FrontendKind): string {
    const counts = [...this.#counts[kind].keys()];
    if (counts.length === 0) return "";
    const descending = [...new Set([...counts, 1])].sort((left, right) => right - left);
    return descending.map((count) => pickRule(kind, count)).join("");
  }
}
