/** Compose's variable interpolation: `$NAME`, `${NAME}`, the operators `-`, `?` and `+` with or without a colon, and `$$`. */
import { serviceLimits } from "../model/spec.ts";
import { reject } from "./problems.ts";

export type Variables = (name: string) => string | undefined;

const depthMax = 16;

/** Is told of each variable that is empty because it is not set. `${NAME:-}` has a default, which is empty too. */
type Unset = (name: string, hasDefault: boolean) => void;

export function interpolate(text: string, variables: Variables, unset: Unset, depth = 0): string {
  if (depth > depthMax) reject(`variables are nested more than ${depthMax} deep`);
  const reference = /\$(?:\$|\{|[A-Za-z_]\w*)/g;
  let result = "";
  let done = 0;
  for (let found = reference.exec(text); found; found = reference.exec(text)) {
    result += text.slice(done, found.index);
    done = reference.lastIndex;
    if (found[0] === "$$") result += "$";
    else if (found[0] !== "${") result += expand(found[0].slice(1), variables, unset, depth);
    else {
      const end = closingBrace(text, done);
      result += expand(text.slice(done, end), variables, unset, depth);
      done = reference.lastIndex = end + 1;
    }
    if (result.length > serviceLimits.specBytes)
      reject("the value is too long once its variables are replaced");
  }
  return result + text.slice(done);
}

function closingBrace(text: string, from: number): number {
  for (let at = from, open = 1; at < text.length; at++) {
    if (text[at] === "{") open++;
    else if (text[at] === "}" && --open === 0) return at;
  }
  reject("a variable has no closing brace; write $$ for a dollar sign");
}

function expand(expression: string, variables: Variables, unset: Unset, depth: number): string {
  const [, name, colon, operator, word = ""] = /^([A-Za-z_]\w*)(?:(:?)([-?+])(.*))?$/s.exec(expression) ?? [];
  if (name === undefined)
    reject(`\${${expression.slice(0, 80)}} is not a variable; write $$ for a dollar sign`);
  const value = colon ? variables(name) || undefined : variables(name);
  const operand = (): string => interpolate(word, variables, unset, depth + 1);
  if (operator === "+") return value === undefined ? "" : operand();
  if (value !== undefined) return value;
  if (operator === "-" && word === "" && variables(name) === undefined) unset(name, true);
  if (operator === "-") return operand();
  if (operator === "?") reject(`the variable ${name} is required${word && `: ${operand()}`}`);
  unset(name, false);
  return "";
}
