/** Quadlet passes values through ExecStart=, where systemd expands specifiers and variables. Here the deploy does. */
import { basename, extname } from "node:path";
import type { UnitOption } from "../../../units/core/unit-file.ts";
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

export function expanded(value: string, { draft }: SpecWriter): string {
  const name = basename(draft.position.file, extname(draft.position.file));
  const assignments = (): string[] =>
    draft
      .list<UnitOption>("unit")
      .flatMap((option) => (option.name === "Environment" ? words(option.value) : []));
  const specifier = (found: string): string => {
    const own = { "%%": "%", "%N": name, "%p": name, "%n": `${name}.service` }[found];
    if (own) return own;
    const text =
      specifiers[found[1]!] ??
      reject(`${found} is not expanded; write the value itself, or %${found} for the literal text`);
    draft.problems.note(`${found} means ${text}, because replicas are system units`);
    return text;
  };
  return value.replace(/%[%A-Za-z]|\$\$|\$\{([^}]*)\}/g, (found, variable) => {
    if (variable === undefined) return found === "$$" ? "$" : specifier(found);
    const assignment = assignments().findLast((each) => each.startsWith(`${variable}=`));
    if (assignment === undefined)
      reject(
        `${found} is not set by Environment= in [Service]; set it there, or write $${found} for the literal text`,
      );
    return assignment.slice(variable.length + 1).replace(/%[%A-Za-z]/g, specifier);
  });
}
