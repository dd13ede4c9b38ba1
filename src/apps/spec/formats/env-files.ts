/** Files of environment variables. Each reader returns null if there is no such file. Errors never quote a value, which may be secret. */
import { interpolate, type Variables } from "./interpolate.ts";
import { fileError, Problems } from "./problems.ts";
import { readReferencedFile } from "./text-files.ts";

/** podman's --env-file: everything after the equals sign is the value, quotes included. A name alone takes its value from `outer`. */
export function readPodmanEnvFile(
  file: string,
  outer: Variables,
  problems: Problems,
): Map<string, string> | null {
  const text = readReferencedFile(file, problems);
  if (text === null) return null;
  const found = new Map<string, string>();
  for (const [index, line] of text.split("\n").entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    const [, name, written] = /^\s*([\w.-]+)(?:=(.*))?$/.exec(line) ?? [];
    if (name === undefined) throw fileError({ file, line: index + 1 }, "expected NAME=VALUE");
    const value = written ?? outer(name);
    if (value !== undefined) found.set(name, value);
  }
  return found;
}

const comment = "(?:#.*)?";
const quotedValue = String.raw`[ \t]*(?:"((?:[^"\\]|\\[\s\S])*)"|'((?:[^'\\]|\\[\s\S])*)')[ \t]*${comment}`;
const bareValue = String.raw`(?![ \t]*["'])(.*)`;
const assignment = String.raw`(?:export[ \t]+)?([\w.\[\]-]+)[ \t]*(?:[=:](?:${quotedValue}|${bareValue}))?`;
/** One line, or several if a quoted value spans them. */
const entry = String.raw`[ \t]*(?:${assignment}|${comment})(?:\n|$)`;
const escapes: Readonly<Record<string, string>> = {
  n: "\n",
  r: "\r",
  t: "\t",
  $: "$$",
  '"': '"',
  "\\": "\\",
};

/** Compose's .env and env_file: quotes, comments, `export`, and interpolation outside single quotes. Adds to `found`, and returns it. */
export function readComposeEnvFile(
  file: string,
  outer: Variables,
  found: Map<string, string>,
  notes: Problems,
): Map<string, string> | null {
  const text = readReferencedFile(file, notes);
  if (text === null) return null;
  const variables: Variables = (name) => {
    const value = outer(name) ?? found.get(name);
    notes.spend({ file, line: null }, "characters", value?.length ?? 0);
    return value;
  };
  const problems = new Problems();
  const next = new RegExp(entry, "y");
  for (let line = 1; next.lastIndex < text.length; ) {
    const match = next.exec(text);
    if (!match)
      throw fileError({ file, line }, "expected NAME=VALUE, with any quote closed at the end of the value");
    const [whole, name, doubleQuoted, singleQuoted, bare] = match;
    if (name !== undefined) {
      problems.attempt({ file, line, key: name }, () => {
        const template =
          doubleQuoted?.replace(/\\(.)/g, (all, letter) => escapes[letter] ?? all) ??
          bare?.replace(/[ \t]#.*/, "").trim();
        const value =
          template === undefined
            ? (singleQuoted?.replaceAll("\\'", "'") ?? outer(name))
            : interpolate(template, variables, (unset, hasDefault) => {
                if (!hasDefault) notes.unset(unset);
                notes.incomplete.set(name, unset);
              });
        if (value === undefined) notes.incomplete.set(name, name);
        if (value !== undefined) found.set(name, value);
      });
    }
    line += whole.split("\n").length - 1;
  }
  problems.throwIfAny();
  return found;
}
