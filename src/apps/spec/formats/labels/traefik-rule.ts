/** The rule of a Traefik router (v2 and v3), as a list of alternatives. */
import { routeLimits } from "../../model/route.ts";
import { reject, rejectionOf } from "../problems.ts";
import { hostOf, pathOf } from "../routes.ts";

/** With a `refusal`, the other fields describe more requests than the rule matches, never fewer. */
export interface Match {
  readonly host?: string;
  readonly path?: string;
  readonly exact?: boolean;
  readonly matchesPartOfSegment?: boolean;
  readonly refusal?: string;
}

const unreadable = "its rule cannot be read";
const depthMax = 16;

export function matchesOf(rule: string): Match[] {
  const tokens: string[] = rule.match(/`[^`]*`|"[^"]*"|\w+|&&|\|\||\S/g) ?? [];
  const take = (token: string): boolean => tokens[0] === token && Boolean(tokens.shift());
  const either = (depth: number): Match[] => {
    const matches = all(depth);
    while (take("||")) matches.push(...all(depth));
    return matches;
  };
  const all = (depth: number): Match[] => {
    let matches = single(depth);
    while (take("&&")) {
      const next = single(depth);
      if (matches.length * next.length > routeLimits.perService) reject("its rule has too many alternatives");
      matches = matches.flatMap((left) => next.map((right) => both(left, right)));
    }
    return matches;
  };
  const single = (depth: number): Match[] => {
    if (depth > depthMax) reject(unreadable);
    if (take("!")) {
      single(depth + 1);
      return [{ refusal: "a negation in its rule is not supported" }];
    }
    const matches = take("(") ? either(depth + 1) : call();
    return take(")") ? matches : reject(unreadable);
  };
  const call = (): Match[] => {
    const name = tokens.shift() ?? "";
    const matches: Match[] = [];
    if (!take("(")) reject(unreadable);
    do {
      const text = /^[`"](.*)[`"]$/s.exec(tokens.shift() ?? "")?.[1] ?? reject(unreadable);
      const refusal = rejectionOf(() => matches.push(matcher(name, text)));
      if (refusal) matches.push({ refusal });
    } while (take(","));
    return matches;
  };
  let matches: Match[] = [];
  const refusal = rejectionOf(() => {
    matches = either(0);
    if (tokens.length > 0) reject(unreadable);
  });
  return refusal ? [{ refusal }] : matches;
}

function both(left: Match, right: Match): Match {
  const isRepeated = (left.host && right.host) || (left.path && right.path);
  return {
    ...left,
    ...right,
    ...(isRepeated && { refusal: "its rule requires two hosts or two paths at once" }),
  };
}

function matcher(name: string, text: string): Match {
  switch (name.toLowerCase()) {
    case "host":
    case "hostheader":
      return { host: hostOf(text) };
    case "hostregexp":
      return { host: hostOf(wildcardOf(text)) };
    case "path":
      if (/.\/$/.test(text))
        return { path: literalPath(text), refusal: "an exact path cannot end in a slash" };
      return { path: literalPath(text), exact: true };
    case "pathprefix":
      return { path: literalPath(text), matchesPartOfSegment: !text.endsWith("/") };
    default:
      reject(`the matcher ${name} is not supported`);
  }
}

function literalPath(text: string): string {
  return /^\/[^{]*$/.test(text) ? pathOf(text) : reject(`the path pattern ${text} is not supported`);
}

/** Accepts a pattern for any first label: `{name:[a-z0-9-]+}.example.com` in v2, `^.+\.example\.com$` in v3. */
function wildcardOf(pattern: string): string {
  const anyLabel =
    /^(?:\{\w+\}|(?:\{\w+:|\^?\(?)(?:\.|\\w|\[\^\\?\.\]|\[[\w\\.-]*a-z[\w\\.-]*\])[+*][})]?)(?=\\?\.)/;
  const host = pattern
    .replace(anyLabel, "*")
    .replace(/^\^|\$$/g, "")
    .replaceAll("\\.", ".");
  return /^(\*\.)?[\w.-]+$/.test(host) ? host : reject(`the host pattern ${pattern} is not supported`);
}
