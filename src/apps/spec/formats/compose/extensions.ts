/** Finds Argosy's settings under a misspelt or misplaced key. Compose allows any `x-` key anywhere, so they would be ignored. */
import { distance } from "../../../../base/nearest.ts";
import { deployKeys } from "../deploy-keys.ts";
import type { Problems } from "../problems.ts";
import type { YamlNode } from "./yaml.ts";

const extension = "x-argosy";
export const projectSettings: readonly string[] = ["Standby", "Failover", "Replication", "ImportPaths"];
const settings: readonly string[] = [...projectSettings, "Sharing", ...Object.keys(deployKeys)];

type Path = readonly string[];

/** Checks one file as it is written, so that overrides, included files and extended files are all covered. */
export function checkExtensions(node: YamlNode, problems: Problems, path: Path = []): void {
  // The names of variables are the application's.
  if (path.length > 2 && /^(environment|args)$/.test(path.at(-1)!)) return;
  for (const [key, child] of entriesOf(node, path)) {
    const place = [...path, key];
    if (key === extension && path.length === 0) checkProjectBlock(child, place, problems);
    else {
      const problem = problemOf(key, child, path);
      if (problem) report(child, place, problem, problems);
      // The contents of another extension belong to its tool, or are checked where an alias uses them.
      else if (key === extension || !key.startsWith("x-") || path.length === 1)
        checkExtensions(child, problems, place);
    }
  }
}

function problemOf(key: string, node: YamlNode, path: Path): string | undefined {
  const [, prefix, name = "", suffix] = /^(x[-_. ]*)?([^-_.]*)(?:[-_.](.+))?$/s.exec(key.toLowerCase()) ?? [];
  // Unit files have [X-Deploy], and the command is `agent`.
  const isSynonym = prefix !== undefined && !suffix && (name === "deploy" || name === "agent");
  const typos = isSynonym ? 2 : name.length > 8 ? Number.POSITIVE_INFINITY : distance(name, "argosy");
  // Compose's own `args` is two edits away.
  if (typos > (prefix ? 2 : 1) || (suffix && !prefix)) return undefined;
  const isInPlace = path.length === 0 || (path.length === 2 && /^(services|volumes)$/.test(path[0]!));
  if (key === extension && isInPlace) return undefined;
  // A top-level extension is the usual place to define an anchor.
  if (path.length === 0 && hasAnchor(node, suffix ? "any" : "used")) return undefined;
  // A service called argosy has `volumes`, and x-argocd may have `replicas`, so these need a setting's exact name.
  const isClose = prefix !== undefined && typos <= 1;
  const names = [...namesIn(node), ...(suffix ? [suffix] : [])];
  const setting = names.map((each) => settingOf(each, isClose)).find(Boolean);
  if (setting === undefined && !(key === extension && node.value instanceof Map && node.value.size > 0))
    return undefined;
  if (isInPlace) return `unknown key with Argosy's setting ${setting}; did you mean ${extension}?`;
  return `it has no effect here; move it to ${homeOf(setting)}${key === extension ? "" : `, as ${extension}`}`;
}

/** Files also keep anchors for their services in the top-level block. */
function checkProjectBlock(node: YamlNode, path: Path, problems: Problems): void {
  if (node.anchor) return;
  for (const [key, child] of entriesOf(node, path)) {
    const setting = settingOf(key, true);
    if (child.anchor || (path.length === 1 && projectSettings.includes(setting ?? ""))) continue;
    if (setting)
      report(child, [...path, key], `it has no effect here; move it to ${homeOf(setting)}`, problems);
    else checkProjectBlock(child, [...path, key], problems);
  }
}

function report({ source, line }: YamlNode, path: Path, problem: string, problems: Problems): void {
  problems.add({ file: source.file, line }, `${path.join(".").slice(0, 256)}: ${problem}`);
}

function homeOf(setting: string | undefined): string {
  if (setting === "Sharing") return "the volume under the top-level key volumes (volumes.NAME.x-argosy)";
  return projectSettings.includes(setting ?? "")
    ? "the top of the file, directly under x-argosy"
    : "the service (services.NAME.x-argosy)";
}

/** With `allowsTypo`, the case and one letter may differ. */
function settingOf(name: string, allowsTypo: boolean): string | undefined {
  const isNear = (setting: string): boolean =>
    name.length <= setting.length + 1 &&
    distance(name.toLowerCase(), setting.toLowerCase()) <= (setting.length > 4 ? 1 : 0);
  return settings.find(allowsTypo ? isNear : (setting) => setting === name);
}

/** The entries of a mapping, or of the mappings in a list. Labels can also be a list of NAME=VALUE. */
function entriesOf({ value }: YamlNode, path: Path): (readonly [string, YamlNode])[] {
  if (value === null || typeof value === "string") return [];
  if (value instanceof Map) return [...value];
  return value.flatMap((item) => {
    if (typeof item.value !== "string" || path.at(-1) !== "labels") return entriesOf(item, path);
    const [name = "", text = null] = item.value.split(/[=:](.*)/s);
    return [[name, { ...item, value: text }] as const];
  });
}

/** The keys of a block, also if it is written as a list, or as text such as `Standby=20G`. */
function namesIn({ value }: YamlNode): string[] {
  if (value === null) return [];
  if (typeof value === "string") return /^[\s{]*(\w+)\s*[:=]/.exec(value)?.slice(1) ?? [];
  return value instanceof Map
    ? [...value.keys()].map((key) => key.split(/[:=]/)[0]!)
    : value.flatMap(namesIn);
}

function hasAnchor({ anchor, value }: YamlNode, kind: "any" | "used"): boolean {
  if (anchor && (kind === "any" || anchor.isUsed)) return true;
  return typeof value !== "string" && [...(value?.values() ?? [])].some((child) => hasAnchor(child, kind));
}
