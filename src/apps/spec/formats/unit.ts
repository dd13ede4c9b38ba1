/** Unit files with [X-Deploy], and Quadlet files, which add [Container]. */

import { existsSync } from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import { fleetOptions, splitValue } from "../../../units/core/requirements.ts";
import { isCommentLine, type LocatedOption, readUnitText } from "../../../units/core/unit-text.ts";
import { deployKeys, isMeantForDeploy } from "./deploy-keys.ts";
import { Draft, type SpecWriter, serviceNameOf } from "./draft.ts";
import { entryOf, fileError, type Problems, reject, suggestion } from "./problems.ts";
import { containerKeys, podKeys, readContainerSection, readPodSection } from "./quadlet/container.ts";
import { type FileOption, type Neighbour, neighboursOf, withDropIns, withPods } from "./quadlet/files.ts";
import { isSingle, startPod } from "./relations.ts";
import { systemdDirectives } from "./systemd-directives.ts";
import { pathFrom, readReferencedFile } from "./text-files.ts";
import { expected } from "./values.ts";

const keysBySection: Readonly<Record<string, readonly string[]>> = {
  "X-Deploy": Object.keys(deployKeys),
  "X-Fleet": [...fleetOptions],
  ...systemdDirectives,
  Container: containerKeys,
  Pod: podKeys,
};

/** Of one unit with its drop-ins. */
const optionsMax = 4096;

const quoted = /"(?:[^"\\]|\\.)*"|'[^']*'/g;

const dependency = /^(After|Requires|Wants)$/;
const binding = /^(Requires|Requisite|BindsTo)$/;

/** The unit that systemd would have for the file, without `.service`. */
function unitOf(file: string): string {
  return basename(file, extname(file)) + (extname(file) === ".pod" ? "-pod" : "");
}

export function readUnitFiles(given: readonly string[], problems: Problems): Draft[] {
  const directories = new Map<string, Neighbour[]>();
  const neighbours = (directory: string): Neighbour[] =>
    directories.get(directory) ?? directories.set(directory, neighboursOf(directory)).get(directory)!;
  const files = withPods(given, neighbours);
  const orders: Order[] = [];
  const drafts: Draft[] = [];
  for (const file of files)
    problems.attempt({ file, line: null, key: "file" }, () =>
      drafts.push(readUnitFile(file, files, orders, problems)),
    );
  for (const draft of drafts.filter(({ format }) => format === "quadlet"))
    relateToNeighbours(draft, neighbours(dirname(draft.position.file)), files);
  const waitsFor = (name: string, other: string, seen = new Set<string>()): boolean =>
    name === other ||
    (!seen.has(name) &&
      drafts.some(
        (draft) =>
          draft.name === name &&
          [...draft.list<string>("dependsOn"), draft.networkOf?.name ?? ""].some((next) =>
            waitsFor(next, other, seen.add(name)),
          ),
      ));
  // Units may require each other. Only After= says which comes first.
  const isContradicted = ({ spec, other }: Order): boolean =>
    orders.some((each) => each.isAfter && each.spec.draft.name === other && each.other === spec.draft.name) ||
    waitsFor(other, spec.draft.name);
  for (const order of orders)
    if (order.isAfter || !isContradicted(order)) order.spec.addOnce("dependsOn", order.other);
  return drafts;
}

interface Order {
  readonly spec: SpecWriter;
  readonly other: string;
  readonly isAfter: boolean;
}

function relateToNeighbours(draft: Draft, neighbours: readonly Neighbour[], files: readonly string[]): void {
  const own = neighbours.find(({ file }) => file === join(draft.position.file));
  const volumesOf = (each: Neighbour | undefined): string[] =>
    each?.values("Volume").flatMap((text) => /^(\w[^:]*):(?!.*from=)/.exec(text)?.[1] ?? []) ?? [];
  for (const other of neighbours.filter(({ file }) => !files.some((each) => join(each) === file))) {
    if (isSingle(draft) && other.values("Network").some((name) => own?.references.includes(name)))
      startPod(draft);
    const volume = volumesOf(other).find((name) => volumesOf(own).includes(name));
    if (volume)
      draft.problems.note(
        `${basename(other.file)} also names the volume ${volume}; services share a volume only if they are first deployed together`,
      );
  }
}

function readUnitFile(file: string, files: readonly string[], orders: Order[], problems: Problems): Draft {
  const own = { ".container": "Container", ".pod": "Pod" }[extname(file).toLowerCase()];
  const draft = new Draft(unitOf(file), { file, line: null }, own ? "quadlet" : "unit", problems);
  const options = (own ? withDropIns(file) : [file])
    .flatMap((each) => optionsOf(each, problems))
    .filter((option) => isKnown(option, own, problems));
  if (options.length > optionsMax)
    throw fileError(draft.position, `the unit has more than ${optionsMax} settings; remove some`);
  const isOverridden = (option: FileOption): boolean =>
    option.section === "X-Deploy" &&
    !/^(Volume|Publish|Route|Secret)$/.test(option.name) &&
    options.findLast(({ section, name }) => section === option.section && name === option.name)!.file !==
      option.file;
  const section = options.filter((option) => option.section === own);
  // In a replica's unit, %N would include its number, and so name another path than in [Container].
  const name = section.some(({ value }) => /(?<!%)%[Np]/.test(value)) ? unitOf(file) : undefined;
  for (const option of options.filter((each) => each.section !== own && !isOverridden(each))) {
    const spec = draft.at({ file: option.file, line: option.line, key: `${option.name}=` });
    const value = option.value.replace(/%./g, (found) => (name && /[Np]/.test(found) ? name : found));
    problems.attempt(spec.origin, () => readOption({ ...option, value }, spec, files, orders));
  }
  if (own) (own === "Pod" ? readPodSection : readContainerSection)(section, draft);
  return draft;
}

function readOption(option: FileOption, spec: SpecWriter, files: readonly string[], orders: Order[]): void {
  const { section, name, value } = option;
  const { format, position } = spec.draft;
  if (section === "X-Deploy" && name.startsWith("AutoUpdate") && format !== "quadlet")
    reject("only a container has an image to update; remove it");
  checkValue(option);
  if (section === "Service" && `${name}=${value}` === "Type=oneshot" && format === "quadlet")
    spec.set("mode", "job");
  if (section === "X-Deploy") deployKeys[name]!(value, spec);
  else if (section !== "Unit" || !(dependency.test(name) || binding.test(name)))
    spec.add("unit", { section, name, value });
  else {
    // No host has a unit named after a service, so a dependency on one becomes an order of rollouts.
    const others = value.split(/\s+/).filter((unit) => {
      spec.draft.problems.spend(spec.origin, "references to files");
      const sibling = files.find(
        (each) =>
          each !== position.file &&
          [`${unitOf(each)}.service`, `${unitOf(each)}.container`, basename(each)].includes(unit),
      );
      if (sibling && dependency.test(name))
        orders.push({ spec, other: serviceNameOf(unitOf(sibling)), isAfter: name === "After" });
      else if (sibling)
        spec.warn(`this service does not wait for ${unit}, or stop with it; After= orders the rollouts`);
      const source = unit
        .replace(/-(pod|network|volume|image)\.service$/, ".$1")
        .replace(/\.service$/, ".container");
      const isBeside =
        format === "quadlet" &&
        binding.test(name) &&
        /\.(container|pod|network|volume|image)$/.test(source) &&
        existsSync(pathFrom(position.file, source));
      if (isBeside && !sibling && source.endsWith(".container"))
        spec.warn(`${source} is not part of this deploy, and is not waited for`);
      return !sibling && !isBeside;
    });
    if (others.length > 0) spec.add("unit", { section, name, value: others.join(" ") });
  }
}

function optionsOf(file: string, problems: Problems): FileOption[] {
  const text = readReferencedFile(file, problems);
  if (text === null) throw fileError({ file, line: null }, "no such file");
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
  return unit.options
    .map((option) => ({ ...option, file }))
    .filter(({ name, value, line }) => {
      const hasComment = name !== "Description" && /\s#(\s|$)/.test(value.replace(quoted, '""'));
      if (hasComment)
        problems.add({ file, line }, `the comment would be part of ${name}=; move it to a line of its own`);
      return !hasComment;
    });
}

function isKnown(option: FileOption, own: string | undefined, problems: Problems): boolean {
  const { file, section, name, line, sectionLine } = option;
  if (
    own &&
    (section === "Quadlet" || (section === "Install" && /^(Alias|RequiredBy|UpheldBy)$/.test(name)))
  ) {
    problems.ignore(`${name}=`);
    return false;
  }
  const keys = entryOf(keysBySection, section);
  const isForeign = (section === "Container" || section === "Pod") && section !== own;
  if (keys === undefined || isForeign) {
    const advice = isForeign
      ? ` in a ${extname(file)} file; name the file NAME.${section.toLowerCase()}`
      : suggestion(section, Object.keys(keysBySection)) ||
        (isMeantForDeploy(option) ? "; did you mean X-Deploy?" : "");
    // Sections of other tools are passed on, as systemd allows.
    if (section.startsWith("X-") && advice === "") return true;
    problems.add({ file, line: sectionLine }, `the section [${section}] is not supported${advice}`);
    return false;
  }
  if (/^X-(Deploy|Argosy)\b/i.test(name) && namesDeployKey(`${name}=${option.value}`)) {
    problems.add({ file, line }, `${name}= has no effect in [${section}]; write the setting in [X-Deploy]`);
    return false;
  }
  if (keys.includes(name) || (name.startsWith("X-") && Object.hasOwn(systemdDirectives, section)))
    return true;
  problems.add({ file, line }, `${name}= is not supported in [${section}]${keyAdvice(option, keys)}`);
  return false;
}

/** Such as `X-Deploy-Route=...` or `X-Deploy=Route=...`. */
function namesDeployKey(line: string): boolean {
  return Object.hasOwn(deployKeys, /^X-\w+[-.=](\w+)=/i.exec(line)?.[1] ?? "");
}

function keyAdvice({ name }: LocatedOption, keys: readonly string[]): string {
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
