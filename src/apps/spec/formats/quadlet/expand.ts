/** Quadlet passes values through ExecStart=, where systemd expands specifiers and variables. Here the deploy does. */
import { basename, extname } from "node:path";
import type { UnitOption } from "../../../../units/core/unit-file.ts";
import { splitWords } from "../../../../units/supervisor/core/directives/words.ts";
import type { SpecWriter } from "../draft.ts";
import { reject } from "../problems.ts";
import { words } from "../values.ts";

/** Those of the system's service manager (systemd.unit(5)). */
const specifiers: Readonly<Record<string, string>> = {
  h: "/root",
  u: "root",
  U: "0",
  g: "root",
  G: "0",
  t: "/run",
  E: "/etc",
  S: "/var/lib",
  C: "/var/cache",
  L: "/var/log",
  T: "/tmp",
  V: "/var/tmp",
  D: "/usr/share",
};

/** The value that Environment= in [Service] gives to a variable, and so to podman. */
export function unitVariable(name: string, { draft, origin }: SpecWriter): string | undefined {
  for (const { section, name: key, value } of draft.list<UnitOption>("unit").toReversed()) {
    draft.problems.spend(origin, "characters", value.length + 1);
    if (section !== "Service" || key !== "Environment") continue;
    if (value === "") break;
    const found = words(value)
      .findLast((each) => each.startsWith(`${name}=`))
      ?.slice(name.length + 1);
    draft.problems.noteVariable(name, found);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** As in systemd.service(5), the word `$NAME` becomes any number of words, and `${NAME}` stays within its word. Each is returned in quotes. */
export function expandedWords(value: string, spec: SpecWriter): string {
  const all = words(value).flatMap((word) => {
    const text = expanded(word, spec, true);
    const parts = /^\$[A-Za-z_]\w*$/.test(word)
      ? (splitWords(text, "next") ?? reject(`a quote in ${word} is not closed`))
      : [text];
    spec.draft.problems.spend(spec.origin, "list entries", parts.length);
    return parts;
  });
  return all.map((word) => `"${word.replace(/["\\]/g, "\\$&")}"`).join(" ");
}

export function expanded(value: string, spec: SpecWriter, isWord = false): string {
  const { draft } = spec;
  const name = basename(draft.position.file, extname(draft.position.file));
  const specifier = (found: string): string => {
    const own = { "%%": "%", "%N": name, "%p": name, "%n": `${name}.service` }[found];
    if (own) return own;
    const text =
      specifiers[found[1]!] ??
      reject(`${found} is not expanded; write the value itself, or %${found} for the literal text`);
    draft.problems.note(`${found} means ${text}, because replicas are system units`);
    return text;
  };
  return value.replace(
    /%[%A-Za-z]|\$\$|\$\{([^}]{0,1024})\}|^\$([A-Za-z_]\w*)$/g,
    (found, braced, variable = braced) => {
      if (variable === undefined) return found === "$$" ? "$" : specifier(found);
      const text = unitVariable(variable, spec);
      if (text !== undefined) return text.replace(/%[%A-Za-z]/g, specifier);
      const problem = `${found} is not set by Environment= in [Service]`;
      const advice = `set it there, or write $${found} for the literal text`;
      if (braced !== undefined) reject(`${problem}; ${advice}`);
      // A key's only value stays, because an empty one such as User= would select the default.
      spec.warn(`${problem}, and ${isWord ? "is left out, as in systemd" : "is not expanded"}; ${advice}`);
      return isWord ? "" : found;
    },
  );
}
