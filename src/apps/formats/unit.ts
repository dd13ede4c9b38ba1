/** Unit files with [X-Deploy], and Quadlet files, which add [Container]. */
import { fleetOptions, splitValue } from "../../units/core/requirements.ts";
import { isCommentLine, type LocatedOption, readUnitText } from "../../units/core/unit-text.ts";
import { deployKeys } from "./deploy-keys.ts";
import { Draft } from "./draft.ts";
import { entryOf, fileError, type Problems, reject, suggestion } from "./problems.ts";
import { containerKeyAdvice, containerKeys, readContainerSection } from "./quadlet.ts";
import { systemdDirectives } from "./systemd-directives.ts";
import { expected } from "./values.ts";

export interface UnitSource {
  readonly file: string;
  readonly name: string;
  readonly text: string;
  readonly isQuadlet: boolean;
  /** The other services of the deploy that are defined by unit or Quadlet files. */
  readonly siblings: readonly string[];
}

const keysBySection: Readonly<Record<string, readonly string[]>> = {
  "X-Deploy": Object.keys(deployKeys),
  "X-Fleet": [...fleetOptions],
  ...systemdDirectives,
  Container: containerKeys,
};

const quoted = /"(?:[^"\\]|\\.)*"|'[^']*'/g;

export function readUnitService(source: UnitSource, problems: Problems): Draft {
  const { file, name, isQuadlet, siblings } = source;
  const draft = new Draft(name, { file, line: null });
  const options = optionsOf(source, problems).filter((option) => isKnown(option, source, problems));
  for (const option of options) {
    if (option.section === "Container") continue;
    const origin = { file, line: option.line, key: `${option.name}=` };
    const spec = draft.at(origin);
    problems.attempt(origin, () => {
      const { section, name, value } = option;
      if (section === "X-Deploy" && name.startsWith("AutoUpdate") && !isQuadlet)
        reject("only a container has an image to update; remove it");
      if (section === "X-Deploy") return deployKeys[name]!(value, spec);
      checkValue(option);
      if (section !== "Unit" || !/^(After|Requires|Wants)$/.test(name))
        return spec.add("unit", { section, name, value });
      // No host has a unit named after a service, so a dependency on one becomes an order of rollouts.
      const others = value.split(/\s+/).filter((unit) => {
        const sibling = siblings.find((each) => unit === `${each}.service` || unit === `${each}.container`);
        if (sibling && !draft.list("dependsOn").includes(sibling)) spec.add("dependsOn", sibling);
        return !sibling;
      });
      if (others.length > 0) spec.add("unit", { section, name, value: others.join(" ") });
    });
  }
  const container = options.filter(({ section }) => section === "Container");
  if (isQuadlet) readContainerSection(container, draft, problems);
  return draft;
}

function optionsOf({ file, text }: UnitSource, problems: Problems): readonly LocatedOption[] {
  const unit = readUnitText(text);
  for (const [index, content] of text.split("\n").entries()) {
    if (isCommentLine(content)) continue;
    const position = { file, line: index + 1 };
    if (!unit && /^\s*\[.*[^\]\s]\s*$/.test(content))
      throw fileError(position, "write the section header as [Name], alone on its line");
    if (/\\\s+$/.test(content)) problems.add(position, "remove the whitespace after the backslash");
    if (content.includes("\u00a0") && !content.startsWith("Description="))
      problems.add(position, "the line contains a no-break space (U+00A0); retype it");
  }
  if (!unit) throw fileError({ file, line: null }, "a section header is not of the form [Name]");
  for (const { line, problem } of unit.complaints) problems.add({ file, line }, problem);
  return unit.options.filter(({ name, value, line }) => {
    const hasComment = name !== "Description" && /\s#(\s|$)/.test(value.replace(quoted, '""'));
    if (hasComment)
      problems.add({ file, line }, `the comment would be part of ${name}=; move it to a line of its own`);
    return !hasComment;
  });
}

function isKnown(option: LocatedOption, { file, isQuadlet }: UnitSource, problems: Problems): boolean {
  const { section, name, line, sectionLine } = option;
  const keys = entryOf(keysBySection, section);
  const isForeign = section === "Container" && !isQuadlet;
  if (keys === undefined || isForeign) {
    const advice = isForeign
      ? " in a .service file; name the file NAME.container"
      : suggestion(section, Object.keys(keysBySection));
    // Sections of other tools are passed on, as systemd allows.
    if (section.startsWith("X-") && advice === "") return true;
    problems.add({ file, line: sectionLine }, `the section [${section}] is not supported${advice}`);
    return false;
  }
  if (keys.includes(name) || (name.startsWith("X-") && Object.hasOwn(systemdDirectives, section)))
    return true;
  problems.add({ file, line }, `${name}= is not supported in [${section}]${keyAdvice(option, keys)}`);
  return false;
}

function keyAdvice({ section, name }: LocatedOption, keys: readonly string[]): string {
  const advice = section === "Container" && entryOf(containerKeyAdvice, name);
  if (advice) return `; ${advice}`;
  const home = Object.keys(keysBySection).find((other) => keysBySection[other]?.includes(name));
  return home ? `; it belongs in [${home}]` : suggestion(name, keys);
}

/** Mistakes that systemd and the scheduler would pass over in silence. */
function checkValue({ section, name, value }: LocatedOption): void {
  if (section === "X-Fleet" && name.endsWith("MachineMetadata")) {
    if (!splitValue(value).every((pair) => pair === "" || /^[^=\s"']+=[^=#]+$/.test(pair)))
      expected('KEY=VALUE, or several pairs as "a=b" "c=d"', value);
  }
  if (section === "Service" && /^(Type|Restart|KillMode|NotifyAccess)$/.test(name) && /[^a-z-]/.test(value))
    reject(`"${value}" must be one lowercase word, without quotes`);
}
