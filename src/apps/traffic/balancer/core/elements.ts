/**
 * Turns changes of frontends into nft commands. A frontend with n targets stores them in the slots n² to n² + n - 1 of a
 * shared map, and one rule for each n in use looks up a random slot of that range:
 *
 *     meta priority set numgen random mod 2 offset 4
 *     dnat to ip daddr . meta priority map { 241.0.0.7 . 0:4 : a, 241.0.0.7 . 0:5 : b }
 *
 * Slot 1 always holds a target and is tried last, for a packet that is between two rules when n changes.
 */
import { type Frontend, type FrontendChange, type FrontendKind, frontendKinds } from "./frontends.ts";
import { table } from "./table.ts";

const unusedRulesMax = 8;

interface Element {
  readonly set: string;
  readonly key: string;
  /** With its leading colon. Empty in a set. */
  readonly value: string;
}

/** A slot as nft writes a packet priority: two hexadecimal halves. */
export function slotText(slot: number): string {
  return `${(slot >>> 16).toString(16)}:${(slot & 0xffff).toString(16)}`;
}

function elementsOf(frontend: Frontend | undefined): Map<string, Element> {
  const elements = new Map<string, Element>();
  if (!frontend) return elements;
  const put = (set: string, key: string, value: string): void => {
    elements.set(`${set} ${key}`, { set, key, value });
  };
  const { kind, key, targets, address } = frontend;
  if (address) {
    put(`${kind}_bound`, key, "");
    put(`${kind}_bound_to`, `${address} . ${key}`, "");
  }
  if (frontend.bypassesFirewall) put(`${kind}_bypassing`, key, "");
  if (kind !== "virtual") put(`${kind}_${targets.length > 0 ? "served" : "refused"}`, key, "");
  for (const [index, target] of targets.entries()) {
    const value = ` : ${target.replace(":", " . ")}`;
    if (index === 0) put(`${kind}_targets`, `${key} . ${slotText(1)}`, value);
    put(`${kind}_targets`, `${key} . ${slotText(targets.length ** 2 + index)}`, value);
  }
  return elements;
}

/** One command for each set, which nft processes much faster than one for each element. */
function elementCommands(verb: "add" | "delete", elements: readonly Element[]): string {
  let commands = "";
  for (const [set, group] of Map.groupBy(elements, (element) => element.set))
    commands += `${verb} element ${table} ${set} { ${group.map(({ key, value }) => key + value).join(", ")} }\n`;
  return commands;
}

function pickRule(kind: FrontendKind, count: number): string {
  const draw = `meta priority set numgen random mod ${count} offset ${count ** 2}`;
  const slot = `meta priority map @${kind}_targets`;
  const statement =
    kind === "virtual"
      ? `dnat to ip daddr . ${slot}`
      : `meta l4proto ${kind} dnat ip addr . port to ${kind} dport . ${slot}`;
  return `insert rule ${table} ${kind}_pick ${draw} ${statement}\n`;
}

/** Follows one table, starting from `emptyTable`. */
export class TableUpdates {
  /** How many frontends have each number of targets. */
  readonly #counts: Record<FrontendKind, Map<number, number>> = {
    virtual: new Map(),
    tcp: new Map(),
    udp: new Map(),
  };

  /** The numbers of targets that have a rule in the kernel. */
  readonly #rules: Record<FrontendKind, Set<number>> = { virtual: new Set(), tcp: new Set(), udp: new Set() };

  /** Empty if the kernel needs no change. */
  commands(changes: readonly FrontendChange[]): string {
    const [deleted, added]: [Element[], Element[]] = [[], []];
    for (const { before, after } of changes) {
      const [old, wanted] = [elementsOf(before), elementsOf(after)];
      for (const [id, element] of old)
        if (wanted.get(id)?.value !== element.value) deleted.push({ ...element, value: "" });
      for (const [id, element] of wanted) if (old.get(id)?.value !== element.value) added.push(element);
      this.#count(before, -1);
      this.#count(after, 1);
    }
    const rules = frontendKinds.map((kind) => this.#ruleCommands(kind)).join("");
    return elementCommands("delete", deleted) + elementCommands("add", added) + rules;
  }

  #count(frontend: Frontend | undefined, step: number): void {
    if (!frontend?.targets.length) return;
    const counts = this.#counts[frontend.kind];
    const users = (counts.get(frontend.targets.length) ?? 0) + step;
    if (users > 0) counts.set(frontend.targets.length, users);
    else counts.delete(frontend.targets.length);
  }

  /** Unused rules are removed only now and then: the kernel checks the whole map when a chain gets its first rule. */
  #ruleCommands(kind: FrontendKind): string {
    const [counts, rules] = [this.#counts[kind], this.#rules[kind]];
    if (counts.size === 0) return "";
    let commands = "";
    if (rules.size > counts.size + unusedRulesMax) {
      commands = `flush chain ${table} ${kind}_pick\n`;
      rules.clear();
    }
    for (const count of [1, ...counts.keys()]) {
      if (!rules.has(count)) commands += pickRule(kind, count);
      rules.add(count);
    }
    return commands;
  }
}
