/**
 * The text of a dry run, which often ends up in the logs of CI. Values are hidden by their field, because the client cannot know which
 * variables the running version was made from.
 */
import type { DeployResponse, ServiceChange } from "../../apps/rollout/controller/core/views/views.ts";
import { hiddenValue } from "../../apps/spec/model/proxy-labels.ts";
import { escaping } from "../../base/printable.ts";
import { planText } from "../release/report.ts";
import { changeText } from "../service/follow.ts";

export function previewText(
  { changes, orphans = [], plan = [] }: DeployResponse,
  showsValues: boolean,
): string {
  const shown = (line: string): string => (showsValues ? line : withoutValues(line));
  const texts = changes.flatMap((change) => [
    changeText(change, orphans),
    ...[...change.diff.map(shown), ...placementLines(change)].map((line) => escaping`  ${line}\n`),
  ]);
  if (changes.some(({ diff }) => diff.some((line) => shown(line) !== line)))
    texts.push("Values that may be passwords are hidden; --show-values prints them.\n");
  if (plan.length > 0) texts.push(`The plan:\n${planText(plan)}`);
  return `${texts.join("")}Dry run: nothing was changed.\n`;
}

function placementLines({ placement }: ServiceChange): string[] {
  const places = Map.groupBy(placement, ({ host, problem }) =>
    host === null ? `cannot be placed: ${problem}` : `on ${host}`,
  );
  return Array.from(places, ([place, { length }]) => `${length} replica${length === 1 ? "" : "s"} ${place}`);
}

/** `line` is from spec/model/diff.ts. */
function withoutValues(line: string): string {
  const [, sign, field, value = ""] = /^(. )(\[.*?\] [^=]*=|[\w.]+: )(.*)$/s.exec(line) ?? [];
  return field ? sign + field + maskedValue(field.replace(/=$|: $/, ""), value) : line;
}

function maskedValue(field: string, value: string): string {
  if (/^container\.(labels|annotations)$/.test(field)) return JSON.stringify(JSON.parse(value).map(nameOnly));
  if (field === "container.environment") return nameOnly(value);
  if (/^[\w.]*(command|entrypoint)$/i.test(field) && value.startsWith('["'))
    return JSON.stringify(maskedWords(JSON.parse(value)));
  if (/^[\w.]*command$|\] Exec/i.test(field)) return maskedWords(value.split(" ")).join(" ");
  if (/\] (Environment$|SetCredential|StandardInput(Text|Data)|X-)|^\[X-(?!Fleet)/.test(field))
    return value && hiddenValue;
  return value
    .replace(/("(?:options|value)":)"(?:[^"\\]|\\.)+"/g, `$1"${hiddenValue}"`)
    .replace(/(?<=\/\/)[^\s"]+@/g, `${hiddenValue}@`)
    .replace(/\?\S+/g, `?${hiddenValue}`);
}

function nameOnly(pair: string): string {
  return pair.replace(/=.+/s, `=${hiddenValue}`);
}

/** Keeps the program, the names of flags, and short numbers such as ports. */
function maskedWords(words: readonly string[]): string[] {
  return words.map((word, index) => {
    if (index === 0 && /^(-?(\/[a-z\d._-]+)+|[a-z-]{1,16}|\[\]|)$/.test(word)) return word;
    if (/^--[a-z-]*(pass|password|secret|token|key|pin)$/.test(words[index - 1] ?? "")) return hiddenValue;
    return /^(-[A-Za-z]$|--[a-z-]*(=|$)|\d{1,5}$)/.test(word) ? nameOnly(word) : hiddenValue;
  });
}
