/** Warnings about lines of a unit file that fleet's API accepts, but that are ignored or read differently than they were written. */

import { distance, nearest } from "../../base/nearest.ts";
import { undecodable } from "../../base/text-file.ts";
import { fleetOptions, requirementsOf, splitValue } from "../../units/core/requirements.ts";
import { parseUnitFile, serializeUnitFile, type UnitOption } from "../../units/core/unit-file.ts";
import { unitNameProblem } from "../../units/core/unit-name.ts";
import { isCommentLine, type LocatedOption, readUnitText, splitLines } from "../../units/core/unit-text.ts";
import { serviceKeys } from "../../units/supervisor/core/directives/service-keys.ts";
import { socketKeys } from "../../units/supervisor/core/directives/socket-keys.ts";
import { timerKeys } from "../../units/supervisor/core/directives/timer-keys.ts";
import { startLimitKeys, unitKeys } from "../../units/supervisor/core/directives/unit-keys.ts";

export interface Typo {
  readonly line: number;
  readonly problem: string;
}

const sections = "Unit Install Service Socket Timer Path Mount Automount Swap Slice X-Fleet".split(" ");
/** The directives of the embedded driver, which include all common ones. */
const directives = [unitKeys, startLimitKeys, serviceKeys, socketKeys, timerKeys].flatMap((table) => [
  ...table.keys(),
]);
const quotedOrBlank = /("(?:[^"\\]|\\.)*"|'[^']*')|\s+/g;
const lowerCaseValued = new Set(["Type", "Restart", "KillMode", "NotifyAccess"]);

/** `text` is the file of `unit`, and `options` are what will be submitted for it. */
export function typos(unit: string, text: string, options: readonly UnitOption[]): Typo[] {
  const written = readUnitText(text);
  if (!written) return [];
  const lines = splitLines(text);
  const canonical = serializeUnitFile(options);
  const seen = new Set<string>();
  const found: Typo[] = [];
  const note = (line: number, problem: string | undefined): void =>
    void (problem && found.push({ line, problem }));
  for (const { line, problem } of written.complaints)
    if (problem === "assignment outside of a section") note(line, "text before the first section is ignored");
  const submitted = new Set(effectiveOptions(canonical).map(keyOf));
  for (const option of written.options) {
    if (!seen.has(option.section)) note(option.sectionLine, sectionTypo(option.section));
    seen.add(option.section);
    if (!submitted.has(keyOf(option))) note(option.line, misreading(option, lines));
    else if (option.section === "X-Fleet") note(option.line, valueTypo(option) ?? fleetTypo(unit, option));
    else if (sections.includes(option.section)) note(option.line, valueTypo(option) ?? directiveTypo(option));
    if (`${option.name}${option.value}`.includes(undecodable))
      note(
        option.line,
        `${option.name}= is not valid UTF-8 and is submitted with U+FFFD; save the file as UTF-8`,
      );
    for (let line = option.line + 1; line <= option.lastLine; line++) {
      const name = /^(\w+)=/.exec(lines[line - 1]!)?.[1];
      if (name && (directives.includes(name) || fleetOptions.has(name)))
        note(line, `${name}= is part of the value of ${option.name}=; remove the backslash before this line`);
    }
  }
  return found;
}

/** The options as their readers will see them: fleet's parser in [X-Fleet], systemd elsewhere. */
function effectiveOptions(canonical: string): UnitOption[] {
  const forFleet = parseUnitFile(canonical).filter(({ section }) => section === "X-Fleet");
  return [
    ...(readUnitText(canonical)?.options ?? []).filter(({ section }) => section !== "X-Fleet"),
    ...forFleet.map((option) =>
      isList(option) ? { ...option, value: option.value.replaceAll(" \\\n ", " ") } : option,
    ),
  ];
}

/** Lists are split at blanks, so a line break between two blanks does no harm in them. */
function isList({ name, value }: UnitOption): boolean {
  return name.endsWith("Conflicts") || (name.endsWith("MachineMetadata") && value.startsWith('"'));
}

/** Equal for options that differ only in the amount of whitespace outside quotes. */
function keyOf({ section, name, value }: UnitOption): string {
  const words = value.replace(quotedOrBlank, (_, quoted?: string) => quoted ?? " ");
  return `${section}\n${name}\n${words}`;
}

function misreading({ name, line, lastLine, section }: LocatedOption, lines: readonly string[]): string {
  const previous = lines[line - 2] ?? "";
  const own = lines.slice(line - 1, lastLine);
  if (isCommentLine(previous) && previous.endsWith("\\"))
    return `${name}= is ignored because the comment before it ends in a backslash; remove the backslash`;
  if ([previous, ...own].some((text) => /\\\s+$/.test(text)))
    return "whitespace after a backslash is dropped, which joins two lines; remove the whitespace or the backslash";
  if (section === "X-Fleet")
    return `${name}= cannot span lines in [X-Fleet]; write it on one line, and end no value with a backslash`;
  return `fleet reads ${name}= differently than systemd; use LF line ends and move comments out of continued values`;
}

function sectionTypo(section: string): string | undefined {
  if (sections.includes(section)) return undefined;
  const lower = section.trim().toLowerCase();
  const meant = sections.find(
    (known) => distance(lower, known.toLowerCase()) <= (known === "X-Fleet" ? 2 : 1),
  );
  if (meant) return `section [${section}] is ignored; did you mean [${meant}]?`;
  return section.startsWith("X-") ? undefined : `section [${section}] is unknown and is ignored`;
}

function valueTypo({ name, value }: UnitOption): string | undefined {
  if (name === "Description") return undefined;
  const unquoted = value.replace(quotedOrBlank, (_, quoted?: string) => (quoted ? '""' : " "));
  if (unquoted.includes(" # "))
    return `the comment is part of the value of ${name}=; move it to a line of its own`;
  if (value.includes("\u00a0"))
    return `${name}= contains a no-break space, which does not separate words; retype it`;
  return undefined;
}

function directiveTypo({ name, value }: UnitOption): string | undefined {
  if (lowerCaseValued.has(name) && /[^a-z-]/.test(value))
    return `${name}=${value} is ignored; the value must be one lower-case word, without quotes`;
  if (directives.includes(name)) return undefined;
  const meant = directives.find((known) => known.toLowerCase() === name.toLowerCase());
  if (meant) return `${name}= is ignored; did you mean ${meant}=?`;
  const plausible = /^[A-Z][A-Za-z0-9]*[a-z][A-Za-z0-9]*$|^X-|^IP[A-Z]+$/.test(name);
  return plausible
    ? undefined
    : `${name}= is not a directive and is ignored; check its case, or end the previous line with a backslash`;
}

function fleetTypo(unit: string, option: UnitOption): string | undefined {
  const { name, value } = option;
  if (!fleetOptions.has(name)) {
    const known = [...fleetOptions];
    const meant = known.find((each) => each.toLowerCase() === name.toLowerCase()) ?? nearest(name, known);
    return `unknown [X-Fleet] option ${name} is ignored${meant ? `; did you mean ${meant}?` : ""}`;
  }
  const { peers, global, machineId } = requirementsOf(unit, [option]);
  const peer = peers.find(lacksSuffix);
  if (peer) return `MachineOf=${peer} needs a full unit name; did you mean ${peer}.service?`;
  if (peers.some((each) => /\s/.test(each))) return `${name}= takes one unit; repeat the option for each`;
  if (name === "Global" && !global && !/^"?(false|no|0|off|f|n|)"?$/i.test(value))
    return `Global=${value} is treated as false; use true or false`;
  if (machineId && /^[0-9a-f]*[A-F][0-9a-fA-F]*$/.test(machineId))
    return `${name}= is case-sensitive, and machine IDs are lower case`;
  if (name.endsWith("MachineMetadata") && splitValue(value).some(isBadMetadata))
    return `${name}=${value} is not of the form KEY=VALUE; write several pairs as "a=b" "c=d"`;
  return undefined;
}

function isBadMetadata(pair: string): boolean {
  return pair !== "" && !/^[^=\s"']+=[^=\s"][^=]*$/.test(pair);
}

function lacksSuffix(name: string): boolean {
  // In a template `%i` is still empty.
  if (name === "") return false;
  return unitNameProblem(name) !== undefined && unitNameProblem(`${name}.service`) === undefined;
}
